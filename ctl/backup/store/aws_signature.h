// Signs HTTP requests with AWS Signature Version 4.
//
// libcurl can sign too, but 7.88 sorts header lines instead of names. That invalidates the signature when one name is a
// prefix of another, as with the headers for KMS encryption.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/http/client.h"

namespace fairlead::backup {

struct Credentials {
  std::string access_key, secret_key, session_token;
  int64_t expires = 0;  // Unix seconds, or 0 if they never expire
};

// Adds the headers that authenticate the request. Its URL must have a path and be encoded, with the query sorted.
http::Request signed_request(http::Request request, const Credentials& credentials, const std::string& region,
                             const std::string& service, int64_t now);

}  // namespace fairlead::backup
