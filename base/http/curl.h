// Loads libcurl on first use. It depends on 25 other libraries, and loading them takes longer than most fairleadctl
// commands, which do not need it. Thread-safe.
#pragma once

#include <curl/curl.h>

#include <string>

namespace fairlead::http {

class Curl {
 public:
  static const Curl& get();

  std::string load_error;  // If this is not empty, no function may be called.

#define FAIRLEAD_CURL_FUNCTION(name) \
  decltype(&curl_##name) name = reinterpret_cast<decltype(&curl_##name)>(load("curl_" #name))
  FAIRLEAD_CURL_FUNCTION(global_init);
  FAIRLEAD_CURL_FUNCTION(easy_init);
  FAIRLEAD_CURL_FUNCTION(easy_cleanup);
  FAIRLEAD_CURL_FUNCTION(easy_setopt);
  FAIRLEAD_CURL_FUNCTION(easy_getinfo);
  FAIRLEAD_CURL_FUNCTION(easy_strerror);
  FAIRLEAD_CURL_FUNCTION(slist_append);
  FAIRLEAD_CURL_FUNCTION(slist_free_all);
  FAIRLEAD_CURL_FUNCTION(getdate);
  FAIRLEAD_CURL_FUNCTION(multi_init);
  FAIRLEAD_CURL_FUNCTION(multi_cleanup);
  FAIRLEAD_CURL_FUNCTION(multi_add_handle);
  FAIRLEAD_CURL_FUNCTION(multi_remove_handle);
  FAIRLEAD_CURL_FUNCTION(multi_perform);
  FAIRLEAD_CURL_FUNCTION(multi_poll);
  FAIRLEAD_CURL_FUNCTION(multi_wakeup);
  FAIRLEAD_CURL_FUNCTION(multi_info_read);
#undef FAIRLEAD_CURL_FUNCTION

 private:
  Curl();
  void* load(const char* name);  // returns the function's address, or sets load_error and returns null
};

}  // namespace fairlead::http
