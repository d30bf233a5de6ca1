// A store in a bucket of S3 or of a server that speaks its protocol (Amazon S3 API reference, 2006-03-01). Objects are
// written in parts and read in ranges: memory is a part at a time. Each request has a deadline and a few tries.
//
// "Never overwritten" is If-None-Match where the store knows it, else a look before the write.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "ctl/backup/http.h"
#include "ctl/backup/store.h"

namespace fairlead::backup {

struct S3Settings {
  std::string access_key, secret_key, session_token;
  std::string region = "us-east-1";
  std::string endpoint;  // http[s]://HOST[:PORT]; empty: Amazon's for the region
  std::string ca_file;
};

// Where a bucket is: without a slash at the end. In the path for endpoints of one's own, where "BUCKET.HOST" often has
// no address, and for names with dots, which no certificate covers; else in the host's name.
std::string bucket_url(const S3Settings& settings, const std::string& bucket);
// RFC 3986, section 2.3: all but unreserved characters, and '/' if asked for.
std::string url_encoded(std::string_view text, bool slashes_too);
// 10,000 parts at most may make one object: they grow where it takes many.
uint64_t part_bytes(size_t number);

class S3Store : public Store {
 public:
  S3Store(S3Settings settings, std::string bucket);
  ~S3Store() override;

  Result<std::vector<Object>> list(const std::string& folder) override;
  Result<std::optional<Object>> find(const std::string& name) override;
  Status get(const std::string& name, Sink& to) override;
  Result<std::unique_ptr<Sink>> put(const std::string& name) override;
  Status remove(const std::string& name) override;
  Result<std::vector<std::string>> clean(const std::string& folder, const Stale& stale, bool dry) override;
  std::string url(const std::string& name) const override { return "s3://" + bucket_ + "/" + name; }

 private:
  friend class S3Upload;
  struct Call {
    std::string method = "GET";
    std::string name = {};   // of an object; empty: the bucket
    std::string query = {};  // encoded and sorted
    std::vector<std::string> headers = {};
    std::string_view body = {};
    uint64_t reply_bytes = 0;  // that are expected
    bool patient = false;      // the store may work on it for minutes
  };
  struct Answer {
    HttpReply reply;
    bool repeated = false;  // an earlier try may have had its effect
  };
  // Whatever the store answered at last; an error where it did not, or is busy for too long.
  Result<Answer> ask(const Call& call);
  Result<Answer> must(const Call& call);  // only successes
  Status error_of(const HttpReply& reply) const;
  Result<std::vector<Object>> list_page(const std::string& prefix, int keys_max, std::string& token);
  Status write_once(const Call& call, uint64_t bytes);

  S3Settings settings_;
  std::string bucket_, url_;
  HttpClient http_;
  bool knows_if_none_match_ = true;
};

}  // namespace fairlead::backup
