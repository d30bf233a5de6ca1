#include "ctl/backup/curl.h"

#include <dlfcn.h>
#include <unistd.h>

#include <array>
#include <type_traits>

namespace fairlead::backup {
namespace {

// Where distributions keep their certificate authorities: the program and its curl may come from another one.
constexpr std::array<const char*, 5> kAuthorities = {
    "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"};

Curl load_curl() {
  Curl api;
  void* library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) {
    api.problem = dlerror();
    return api;
  }
  auto load = [&](auto& function, const char* name) {
    function = reinterpret_cast<std::remove_reference_t<decltype(function)>>(dlsym(library, name));
    if (function == nullptr) api.problem = std::string("libcurl.so.4 has no ") + name;
  };
  load(api.global_init, "curl_global_init");
  load(api.init, "curl_easy_init");
  load(api.cleanup, "curl_easy_cleanup");
  load(api.reset, "curl_easy_reset");
  load(api.set, "curl_easy_setopt");
  load(api.perform, "curl_easy_perform");
  load(api.info, "curl_easy_getinfo");
  load(api.error_text, "curl_easy_strerror");
  load(api.append, "curl_slist_append");
  load(api.free_all, "curl_slist_free_all");
  load(api.date, "curl_getdate");
  load(api.multi_init, "curl_multi_init");
  load(api.multi_cleanup, "curl_multi_cleanup");
  load(api.multi_add, "curl_multi_add_handle");
  load(api.multi_remove, "curl_multi_remove_handle");
  load(api.multi_perform, "curl_multi_perform");
  load(api.multi_poll, "curl_multi_poll");
  load(api.multi_read, "curl_multi_info_read");
  if (api.problem.empty() && api.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
    api.problem = "libcurl.so.4 cannot be initialized";
  return api;
}

}  // namespace

const Curl& curl_api() {
  static const Curl& curl = *new Curl(load_curl());
  return curl;
}

std::string system_authorities() {
  for (const char* file : kAuthorities)
    if (access(file, R_OK) == 0) return file;
  return "";
}

}  // namespace fairlead::backup
