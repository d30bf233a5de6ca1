// Classifies S3 error responses and converts them to a Status with advice for the user.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"

namespace fairlead::backup {

struct S3ErrorResponse {
  int status = 0;
  std::string body;            // XML with Code and Message, or arbitrary text from a proxy
  int64_t store_time = -1;     // the Date header in Unix seconds, or -1
  int64_t local_time = 0;      // when the response arrived
  std::string bucket, region;  // from the request
  std::string bucket_region;   // the header x-amz-bucket-region
};

Status s3_error(const S3ErrorResponse& response);
// Returns whether the error is transient, so that a retry may succeed.
bool s3_retryable(int status, const std::string& body);
bool s3_not_implemented(int status, const std::string& body);
bool s3_credentials_expired(const std::string& body);
bool s3_requires_virtual_host(const std::string& body);  // whether the bucket must be in the host name

}  // namespace fairlead::backup
