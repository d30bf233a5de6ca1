#include "ctl/backup/store/s3_store.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <random>
#include <set>
#include <sstream>
#include <thread>
#include <utility>

#include "base/backoff.h"
#include "base/backup_reason.h"
#include "base/http/client.h"
#include "base/text.h"
#include "base/url.h"
#include "ctl/backup/store/aws_config.h"
#include "ctl/backup/store/aws_protocol.h"
#include "ctl/backup/store/checksum.h"
#include "ctl/backup/store/s3_error.h"

namespace fairlead::backup {
namespace {

using std::chrono::milliseconds;

constexpr int kTries = 6;
constexpr milliseconds kFirstWait{400}, kLongestWait{6400};  // with jitter, about 9 s in total
constexpr milliseconds kDeadline{30'000};
constexpr milliseconds kLongDeadline{600'000};
constexpr std::chrono::seconds kStallTimeout{30};
constexpr uint64_t kBytesPerMilliMin = 64;  // the slowest supported transfer rate
constexpr uint64_t kRangeBytes = 8 << 20;
constexpr int kKeysMax = 1000;
constexpr uint64_t kPartsMax = 10'000;
constexpr const char* kEncryptionHeader = "x-amz-server-side-encryption";

// Buckets with Object Lock require a checksum, and this is the one that every store accepts.
void add_content_md5(http::Request& request) {
  std::array<unsigned char, 16> md5{};
  if (EVP_Q_digest(nullptr, "MD5", "-fips", request.body.data(), request.body.size(), md5.data(), nullptr) == 1)
    request.headers["content-md5"] = base64(std::string(md5.begin(), md5.end()));
}

bool success(const http::Response& r) {
  // Some operations send status 200 first and report a failure in the body.
  return r.status >= 200 && r.status < 300 && parse_xml(r.body).select_nodes("//Error").empty();
}

// This is not kDamaged, which would make a restore skip a good backup for an older one.
Status protocol_error(const std::string& what) {
  return failure(Reason::kUnsupported, "the object store " + what + ". Check the store and any proxy in front of it");
}

// A login page or a web server's default page has status 200 too. None of our objects begins like one.
bool is_web_page(const http::Response& reply) {
  const std::string start = lower_case(std::string(trimmed(std::string_view(reply.body).substr(0, 256))));
  return reply.status == 200 && (start.starts_with("<!doctype html") || start.starts_with("<html"));
}

// Some stores give the root element another name, but then have one of these children. Text that is not
// well-formed may have been cut off.
bool is_listing(std::string_view body) {
  pugi::xml_document xml;
  if (!xml.load_buffer(body.data(), body.size())) return false;
  const pugi::xml_node root = xml.document_element();
  return std::string_view(root.name()) == "ListBucketResult" || !root.child("KeyCount").empty() ||
         !root.child("Contents").empty();
}

}  // namespace

std::string bucket_url(const S3Settings& settings, const std::string& bucket) {
  std::string url = settings.endpoint.empty() ? "https://" + aws_host("s3", settings.region) : settings.endpoint;
  while (url.ends_with('/')) url.pop_back();
  const bool in_host = settings.addressing_style == "auto"
                           ? settings.endpoint.empty() && bucket.find('.') == std::string::npos
                           : settings.addressing_style == "virtual";
  return in_host ? url.insert(url.find("://") + 3, bucket + ".") : url + "/" + percent_encode(bucket);
}

uint64_t part_bytes(uint64_t expected_object_bytes) {
  constexpr uint64_t kStep = 8 << 20, kLargest = uint64_t{5} << 30;
  constexpr uint64_t kMargin = 2;
  return std::min((expected_object_bytes / kPartsMax * kMargin / kStep + 1) * kStep, kLargest);
}

S3Store::S3Store(S3Settings settings, std::string bucket, CredentialCache::Source credentials)
    : settings_(std::move(settings)),
      bucket_(std::move(bucket)),
      credentials_(std::move(credentials)),
      http_({.ca = {.file = settings_.ca_file}, .trust_ca_directory = true}) {}
S3Store::~S3Store() = default;

Result<http::Response> S3Store::send(const Call& call) {
  http::Request request{
      .method = call.method, .url = bucket_url(settings_, bucket_), .headers = call.headers, .body = call.body};
  // A bucket in the host's name has "/" for its path.
  const bool in_host = request.url.find('/', request.url.find("://") + 3) == std::string::npos;
  if (in_host || !call.name.empty()) request.url += "/" + percent_encode(call.name, "/");
  if (!call.query.empty()) request.url += "?" + call.query;
  if (call.method == "PUT" || call.method == "POST") request.headers["content-type"] = "application/octet-stream";
  if (call.method == "PUT") add_content_md5(request);
  request.response_bytes_max += call.reply_bytes;
  request.proxy = std::nullopt;
  if (!call.long_running) request.stall_timeout = kStallTimeout;
  ASSIGN_OR_RETURN(const Credentials credentials, credentials_.get(time(nullptr)));
  const milliseconds transfer_time((call.body.size() + call.reply_bytes) / kBytesPerMilliMin);
  request.deadline = http::Clock::now() + (call.long_running ? kLongDeadline : kDeadline + transfer_time);
  return send_request(http_, signed_request(std::move(request), credentials, settings_.region, "s3", time(nullptr)),
                      "--s3-endpoint or AWS_ENDPOINT_URL");
}

Result<bool> S3Store::adapt_to(const http::Response& reply) {
  if (s3_credentials_expired(reply.body)) return credentials_.renew(time(nullptr));
  if (settings_.addressing_style != "auto" || !s3_requires_virtual_host(reply.body)) return false;
  settings_.addressing_style = "virtual";
  return true;
}

Result<S3Store::Outcome> S3Store::send_with_retries(const Call& call) {
  bool retried = false;
  Backoff backoff(kFirstWait, kLongestWait);
  for (int number = 1;; number++) {
    Result<http::Response> reply = send(call);
    const bool last = number == kTries;
    Status error = reply.status();
    if (reply.is_ok()) {
      if (is_web_page(*reply)) return protocol_error("answered a request for " + url(call.name) + " with a web page");
      const bool is_content = call.reply_bytes > 0 && reply->status < 300;  // it may look like an error
      if (last || is_content || success(*reply)) return Outcome{std::move(*reply), retried};
      const Result<bool> adapted = adapt_to(*reply);
      if (adapted.is_ok() && *adapted) continue;
      if (adapted.is_ok() && !s3_retryable(reply->status, reply->body)) return Outcome{std::move(*reply), retried};
      error = adapted.status();
    }
    if (!error.is_ok() && (last || reason_of(error) != Reason::kUnreachable)) return error;
    retried = true;
    std::this_thread::sleep_for(backoff.next_with_jitter(std::random_device()()));
  }
}

http::Headers S3Store::encryption_headers() const {
  http::Headers headers;
  if (!settings_.encryption.empty()) headers[kEncryptionHeader] = settings_.encryption;
  if (!settings_.kms_key_id.empty()) headers["x-amz-server-side-encryption-aws-kms-key-id"] = settings_.kms_key_id;
  return headers;
}

Status S3Store::error_of(const http::Response& reply) const {
  return s3_error({reply.status, reply.body, reply.date(), time(nullptr), bucket_, settings_.region,
                   reply.header("x-amz-bucket-region")});
}

Result<S3Store::Outcome> S3Store::send_checked(const Call& call) {
  ASSIGN_OR_RETURN(Outcome outcome, send_with_retries(call));
  if (!success(outcome.reply)) return error_of(outcome.reply);
  return outcome;
}

// Sends the request that creates an object with this SHA-256, without overwriting an existing one.
Status S3Store::write_once(const Call& call, const std::string& sha256) {
  Call guarded = call;
  if (supports_if_none_match_) guarded.headers["if-none-match"] = "*";
  ASSIGN_OR_RETURN(const Outcome outcome, send_with_retries(guarded));
  if (success(outcome.reply)) {
    if (call.headers.contains(kEncryptionHeader) && outcome.reply.header(kEncryptionHeader).empty() &&
        !std::exchange(warned_of_encryption_, true))
      fputs(
          "Warning: the object store did not confirm server-side encryption and may ignore --s3-sse. "
          "--encryption-key-file works with any store\n",
          stderr);
    return {};
  }
  if (supports_if_none_match_ && s3_not_implemented(outcome.reply.status, outcome.reply.body)) {
    supports_if_none_match_ = false;
    return write_once(call, sha256);
  }
  Status error = error_of(outcome.reply);
  // An interrupted attempt may have succeeded, in which case the retry conflicts with its object.
  if (outcome.retried && (error.code() == Code::kAlreadyExists || error.code() == Code::kNotFound)) {
    NullSink discard;
    HashingSink existing(discard);
    Status read = get(call.name, existing);
    if (read.is_ok() && existing.sha256() == sha256) return {};
    if (!read.is_ok() && read.code() != Code::kNotFound) return read;
  }
  return error;
}

Result<std::vector<Object>> S3Store::list_page(const std::string& prefix, int keys_max, std::string& token) {
  const std::string from = token.empty() ? "" : "continuation-token=" + percent_encode(token) + "&";
  ASSIGN_OR_RETURN(const Outcome outcome,
                   send_checked({.query = from + "list-type=2&max-keys=" + std::to_string(keys_max) +
                                          "&prefix=" + percent_encode(prefix)}));
  if (!is_listing(outcome.reply.body))
    return protocol_error("did not answer with a listing of " + url(prefix) +
                          ", so --s3-endpoint or --s3-addressing-style may be wrong");
  bucket_exists_ = true;
  std::vector<Object> out;
  const pugi::xml_document xml = parse_xml(outcome.reply.body);
  for (const pugi::xml_node item : xml.document_element().children("Contents"))
    out.push_back({item.child_value("Key"), item.child("Size").text().as_ullong(),
                   parse_iso_time(item.child_value("LastModified"))});
  const bool truncated = xml.document_element().child("IsTruncated").text().as_bool();
  token = truncated ? xml.document_element().child_value("NextContinuationToken") : "";
  // find() asks for one key and needs no next page.
  if (truncated && token.empty() && keys_max > 1)
    return protocol_error("truncated the listing of " + url(prefix) + " without a continuation token");
  return out;
}

Result<std::vector<Object>> S3Store::list(const std::string& dir) {
  std::vector<Object> out;
  std::string token;
  std::set<std::string> tokens_seen;
  do {
    ASSIGN_OR_RETURN(std::vector<Object> page, list_page(dir, kKeysMax, token));
    if (!tokens_seen.insert(token).second)
      return protocol_error("repeated a continuation token in the listing of " + url(dir));
    std::move(page.begin(), page.end(), std::back_inserter(out));
  } while (!token.empty());
  std::sort(out.begin(), out.end(), [](const Object& a, const Object& b) { return a.name < b.name; });
  return out;
}

// Uses a listing because a HEAD response has no body to distinguish a missing bucket from a missing object. An exact
// match sorts first among the names with this prefix.
Result<std::optional<Object>> S3Store::find(const std::string& name) {
  std::string token;
  ASSIGN_OR_RETURN(std::vector<Object> page, list_page(name, 1, token));
  if (page.empty() || page[0].name != name) return std::optional<Object>();
  return std::optional(std::move(page[0]));
}

// A policy that limits listings to a prefix makes S3 deny the read of a missing object. Then this lists it after all.
Result<bool> S3Store::exists(const std::string& name) {
  if (!bucket_exists_) return Store::exists(name);
  ASSIGN_OR_RETURN(const Outcome outcome,
                   send_with_retries({.name = name, .headers = {{"range", "bytes=0-0"}}, .reply_bytes = kRangeBytes}));
  if (outcome.reply.status >= 200 && outcome.reply.status < 300) return true;
  return error_of(outcome.reply).code() == Code::kNotFound ? false : Store::exists(name);
}

Status S3Store::get(const std::string& name, Sink& to) {
  std::string etag;
  for (uint64_t at = 0, total = 1; at < total;) {
    const std::string range = "bytes=" + std::to_string(at) + "-" + std::to_string(at + kRangeBytes - 1);
    ASSIGN_OR_RETURN(const Outcome outcome,
                     send_with_retries({.name = name, .headers = {{"range", range}}, .reply_bytes = kRangeBytes}));
    const http::Response& reply = outcome.reply;
    constexpr int kPartial = 206, kNoSuchRange = 416;
    if (reply.status == kNoSuchRange && at == 0) return {};  // empty
    if (reply.status < 200 || reply.status >= 300) return error_of(reply);
    if (at > 0 && (reply.header("etag") != etag || reply.status != kPartial))
      return failure(Reason::kDamaged, url(name) + " changed while it was read");
    etag = reply.header("etag");
    const std::string content_range = reply.header("content-range");  // "bytes 0-99/1234"
    if (reply.status == kPartial && reply.body.empty() && !content_range.ends_with("/0"))
      return protocol_error("returned an empty body for a range request on " + url(name));
    total = reply.status == kPartial ? strtoull(content_range.substr(content_range.find('/') + 1).c_str(), nullptr, 10)
                                     : reply.body.size();
    at += reply.body.size();
    if (!reply.body.empty()) RETURN_IF_ERROR(to.write(reply.body));
  }
  return {};
}

// Uses one PUT for a small object and a multipart upload otherwise. The destructor aborts an unfinished upload.
class S3Upload : public Sink {
 public:
  S3Upload(S3Store& store, std::string name) : store_(store), name_(std::move(name)) {}
  ~S3Upload() override {
    if (!id_.empty()) [[maybe_unused]]
      auto dropped = store_.send_with_retries({.method = "DELETE", .name = name_, .query = "uploadId=" + id_});
  }

  Status write(std::string_view bytes) override {
    sha_.add(bytes);
    while (!bytes.empty()) {
      if (part_.size() == part_bytes_) RETURN_IF_ERROR(send_part());
      const size_t count = std::min<uint64_t>(bytes.size(), part_bytes_ - part_.size());
      part_.append(bytes.substr(0, count));
      bytes.remove_prefix(count);
    }
    return {};
  }

  Status finish() override {
    const std::string sha256 = encode_hex(sha_.digest());
    if (id_.empty())
      return store_.write_once({.method = "PUT", .name = name_, .headers = store_.encryption_headers(), .body = part_},
                               sha256);
    RETURN_IF_ERROR(send_part());
    pugi::xml_document xml;
    pugi::xml_node root = xml.append_child("CompleteMultipartUpload");
    root.append_attribute("xmlns") = "http://s3.amazonaws.com/doc/2006-03-01/";
    for (size_t i = 0; i < tags_.size(); i++) {
      pugi::xml_node part = root.append_child("Part");
      part.append_child("PartNumber").text() = i + 1;
      part.append_child("ETag").text() = tags_[i].c_str();
    }
    std::ostringstream list;
    root.print(list, "", pugi::format_raw);
    RETURN_IF_ERROR(store_.write_once(
        {.method = "POST", .name = name_, .query = "uploadId=" + id_, .body = list.view(), .long_running = true},
        sha256));
    id_.clear();
    return {};
  }

 private:
  Status send_part() {
    if (tags_.size() == kPartsMax)
      return failure(Reason::kError,
                     "the snapshot exceeds S3's limit of 10,000 parts. Save it to a directory and upload that");
    if (id_.empty()) {
      ASSIGN_OR_RETURN(
          const S3Store::Outcome begun,
          store_.send_checked(
              {.method = "POST", .name = name_, .query = "uploads=", .headers = store_.encryption_headers()}));
      id_ = percent_encode(xml_text(begun.reply.body, "UploadId"));
      if (id_.empty())
        return failure(Reason::kUnsupported,
                       "the object store returned no multipart upload ID: it may not be S3-compatible");
    }
    const std::string query = "partNumber=" + std::to_string(tags_.size() + 1) + "&uploadId=" + id_;
    ASSIGN_OR_RETURN(const S3Store::Outcome sent,
                     store_.send_checked({.method = "PUT", .name = name_, .query = query, .body = part_}));
    tags_.push_back(sent.reply.header("etag"));
    part_.clear();
    return {};
  }

  S3Store& store_;
  std::string name_;
  uint64_t part_bytes_ = store_.part_bytes_;
  std::string id_;  // the URL-encoded upload ID; empty before the first part
  std::vector<std::string> tags_;
  std::string part_;
  Sha256 sha_;
};

Result<std::unique_ptr<Sink>> S3Store::put(const std::string& name) {
  ASSIGN_OR_RETURN(const bool taken, exists(name));
  if (taken) return failure(Reason::kAlreadyExists, url(name) + " already exists. Backups are never overwritten");
  return std::unique_ptr<Sink>(std::make_unique<S3Upload>(*this, name));
}

Status S3Store::remove(const std::string& name) {
  ASSIGN_OR_RETURN(const Outcome outcome, send_with_retries({.method = "DELETE", .name = name}));
  const Status error = success(outcome.reply) ? Status() : error_of(outcome.reply);
  return error.code() == Code::kNotFound ? Status() : error;
}

// Handles the first 1,000 uploads. The next call finds the rest.
Result<std::vector<std::string>> S3Store::remove_stale_uploads(const std::string& dir, const StaleFilter& stale,
                                                               bool dry_run) {
  ASSIGN_OR_RETURN(const Outcome outcome, send_checked({.query = "prefix=" + percent_encode(dir) + "&uploads="}));
  std::vector<std::string> out;
  const pugi::xml_document xml = parse_xml(outcome.reply.body);
  for (const pugi::xml_node item : xml.document_element().children("Upload")) {
    const std::string name = item.child_value("Key"), id = item.child_value("UploadId");
    if (!name.starts_with(dir) || !stale(name, parse_iso_time(item.child_value("Initiated")))) continue;
    if (!dry_run) {
      ASSIGN_OR_RETURN(
          const Outcome dropped,
          send_with_retries({.method = "DELETE", .name = name, .query = "uploadId=" + percent_encode(id)}));
      const Status error = success(dropped.reply) ? Status() : error_of(dropped.reply);
      if (!error.is_ok() && error.code() != Code::kNotFound) return error;
    }
    out.push_back(name);
  }
  return out;
}

}  // namespace fairlead::backup
