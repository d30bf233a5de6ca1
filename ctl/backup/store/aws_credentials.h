// Finds credentials in the order of the AWS CLI (docs/object-stores.md) and renews them before they expire.
//
// Fails with kAccessDenied or kInvalidArgument, or with kUnreachable if a retry may help. Not thread-safe.
#pragma once

#include <functional>
#include <string>

#include "ctl/backup/store/aws_signature.h"

namespace fairlead::backup {

// Nothing is cached between calls. The region and the CA file are used for AWS's Security Token Service.
Result<Credentials> find_credentials(const std::string& region, const std::string& ca_file);

// Returns whether it is safe to send an authorization token to `url`: HTTPS, loopback, or the ECS or EKS agent.
bool is_container_endpoint(const std::string& url);

class CredentialCache {
 public:
  using Source = std::function<Result<Credentials>()>;
  explicit CredentialCache(Source source) : source_(std::move(source)) {}

  // If a renewal fails, the old credentials are used until they expire.
  Result<Credentials> get(int64_t now);
  // Renews the credentials now. Call it when S3 reports that they have expired. Returns true if the new ones differ.
  Result<bool> renew(int64_t now);

 private:
  Source source_;
  Credentials current_;
  int64_t renew_at_ = 0;  // Unix seconds
};

}  // namespace fairlead::backup
