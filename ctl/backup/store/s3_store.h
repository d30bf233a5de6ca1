// A Store in a bucket of Amazon S3 or a compatible server (API version 2006-03-01). Objects are written in parts and
// read in ranges, so only one part is in memory at a time. Each request has a deadline and is retried a few times.
//
// The If-None-Match header prevents overwrites. If a server does not support that header, the only protection is a
// check before the write that the object does not exist.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/http/client.h"
#include "ctl/backup/store/aws_credentials.h"
#include "ctl/backup/store/store.h"

namespace fairlead::backup {

struct S3Settings {
  std::string region = "us-east-1";
  std::string endpoint;  // http[s]://HOST[:PORT]; defaults to Amazon's endpoint for the region
  std::string ca_file;
  std::string addressing_style = "auto";  // or "path" or "virtual"
  std::string encryption, kms_key_id;     // server-side encryption; empty for the bucket's default
};

// Returns the URL of a bucket, without a trailing slash. The addressing style "auto" uses HOST/BUCKET instead of
// BUCKET.HOST in two cases: for a custom endpoint, where BUCKET.HOST often does not resolve, and for a bucket name with
// dots, which the server's TLS certificate would not match.
std::string bucket_url(const S3Settings& settings, const std::string& bucket);
// Returns the part size of a multipart upload. S3 allows 10,000 parts, and Cloudflare R2 requires equal sizes.
uint64_t part_bytes(uint64_t expected_object_bytes);

class S3Store : public Store {
 public:
  S3Store(S3Settings settings, std::string bucket, CredentialCache::Source credentials);
  ~S3Store() override;

  Result<std::vector<Object>> list(const std::string& dir) override;
  Result<std::optional<Object>> find(const std::string& name) override;
  Result<bool> exists(const std::string& name) override;
  Status get(const std::string& name, Sink& to) override;
  Result<std::unique_ptr<Sink>> put(const std::string& name) override;
  void expect_size(uint64_t bytes) override { part_bytes_ = part_bytes(bytes); }
  Status remove(const std::string& name) override;
  Result<std::vector<std::string>> remove_stale_uploads(const std::string& dir, const StaleFilter& stale,
                                                        bool dry_run) override;
  std::string url(const std::string& name) const override { return "s3://" + bucket_ + "/" + name; }

 private:
  friend class S3Upload;
  struct Call {
    std::string method = "GET";
    std::string name = {};   // the object name; empty for a request on the bucket
    std::string query = {};  // encoded and sorted
    http::Headers headers = {};
    std::string_view body = {};
    uint64_t reply_bytes = 0;   // the expected size of the response body
    bool long_running = false;  // the server may take minutes to respond
  };
  struct Outcome {
    http::Response reply;
    bool retried = false;  // an earlier attempt may have taken effect
  };
  Result<http::Response> send(const Call& call);
  // Renews credentials or switches the addressing style if the response requires it. Returns whether it did.
  Result<bool> adapt_to(const http::Response& reply);
  http::Headers encryption_headers() const;
  // Retries transient failures and returns the last response, whatever its HTTP status.
  Result<Outcome> send_with_retries(const Call& call);
  Result<Outcome> send_checked(const Call& call);  // also converts an error response to a Status
  Status error_of(const http::Response& reply) const;
  // `token` is the continuation token; it is updated for the next page.
  Result<std::vector<Object>> list_page(const std::string& prefix, int keys_max, std::string& token);
  Status write_once(const Call& call, const std::string& sha256);

  S3Settings settings_;
  std::string bucket_;
  CredentialCache credentials_;
  uint64_t part_bytes_ = part_bytes(0);
  bool warned_of_encryption_ = false;  // warned that the server did not confirm server-side encryption
  http::Client http_;
  bool supports_if_none_match_ = true;
  bool bucket_exists_ = false;  // A listing has succeeded.
};

}  // namespace fairlead::backup
