#include "base/http/curl.h"

#include <dlfcn.h>

namespace fairlead::http {

const Curl& Curl::get() {
  static const Curl& curl = *new Curl;  // never destroyed, because other threads may use it during exit
  return curl;
}

Curl::Curl() {
  if (load_error.empty() && global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) load_error = "initialization failed";
}

void* Curl::load(const char* name) {
  if (!load_error.empty()) return nullptr;
  static void* const library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  void* const function = library != nullptr ? dlsym(library, name) : nullptr;
  if (function == nullptr) load_error = dlerror();
  return function;
}

}  // namespace fairlead::http
