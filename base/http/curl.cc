#include "base/http/curl.h"

#include <dlfcn.h>

namespace fairlead::http {

const Curl& Curl::get() {
  static const Curl& curl = *new Curl;  // never destroyed, because other threads may use it during exit
  return curl;
}

#ifdef FAIRLEAD_STATIC
#define FAIRLEAD_CURL_BIND(name) this->name = &curl_##name;
#else
#define FAIRLEAD_CURL_BIND(name) this->name = reinterpret_cast<decltype(name)>(load("curl_" #name));

void* Curl::load(const char* name) {
  if (!load_error.empty()) return nullptr;
  static void* const library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  void* const function = library != nullptr ? dlsym(library, name) : nullptr;
  if (function == nullptr) load_error = dlerror();
  return function;
}
#endif

Curl::Curl() {
  FAIRLEAD_CURL_FUNCTIONS(FAIRLEAD_CURL_BIND)
  if (load_error.empty() && global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) load_error = "initialization failed";
}

}  // namespace fairlead::http
