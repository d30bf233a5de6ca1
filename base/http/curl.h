// Loads libcurl on first use. It depends on 25 other libraries, and loading them takes longer than most fairleadctl
// commands, which do not need it. Static programs link a minimal libcurl instead. Thread-safe.
#pragma once

#include <curl/curl.h>

#include <string>

#define FAIRLEAD_CURL_FUNCTIONS(X) \
  X(global_init)                   \
  X(easy_init)                     \
  X(easy_cleanup)                  \
  X(easy_setopt)                   \
  X(easy_getinfo)                  \
  X(easy_strerror)                 \
  X(slist_append)                  \
  X(slist_free_all)                \
  X(getdate)                       \
  X(multi_init)                    \
  X(multi_cleanup)                 \
  X(multi_add_handle)              \
  X(multi_remove_handle)           \
  X(multi_perform)                 \
  X(multi_poll)                    \
  X(multi_wakeup)                  \
  X(multi_info_read)

namespace fairlead::http {

class Curl {
 public:
  static const Curl& get();

  std::string load_error;  // If this is not empty, no function may be called.

#define FAIRLEAD_CURL_DECLARE(name) decltype(&curl_##name) name = nullptr;
  FAIRLEAD_CURL_FUNCTIONS(FAIRLEAD_CURL_DECLARE)
#undef FAIRLEAD_CURL_DECLARE

 private:
  Curl();
  void* load(const char* name);  // returns the function's address, or sets load_error and returns null
};

}  // namespace fairlead::http
