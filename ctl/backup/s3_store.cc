#include "ctl/backup/s3_store.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <random>
#include <set>
#include <thread>
#include <utility>

#include "ctl/backup/checksum.h"
#include "ctl/backup/reason.h"
#include "ctl/backup/s3_error.h"
#include "ctl/backup/xml.h"

namespace fairlead::backup {
namespace {

using std::chrono::milliseconds;

constexpr int kTries = 6;
constexpr milliseconds kFirstWait{250};  // then twice as long each time: 8 s in all
constexpr milliseconds kDeadline{30'000};
constexpr milliseconds kPatientDeadline{600'000};
constexpr uint64_t kBytesPerMilliMin = 64;  // of the slowest connection that will do
constexpr uint64_t kRangeBytes = 8 << 20;
constexpr int kKeysMax = 1000;

int64_t unix_time(const std::string& iso) {  // "2026-12-20T22:34:55.000Z"
  std::tm parts{};
  return strptime(iso.c_str(), "%Y-%m-%dT%H:%M:%S", &parts) != nullptr ? timegm(&parts) : 0;
}

void wait_before_try(int number) {
  static std::mt19937 random{std::random_device{}()};
  const milliseconds base = kFirstWait * (1 << (number - 1));
  std::this_thread::sleep_for(base + milliseconds(random() % static_cast<uint64_t>(base.count() / 4 + 1)));
}

bool success(const HttpReply& r) {
  // Some calls begin to answer before they know how they will end.
  return r.status >= 200 && r.status < 300 && xml_elements(r.body.substr(0, 4096), "Error").empty();
}

// Not kDamaged: a restore would pass over a good backup for an older one.
Status protocol_error(const std::string& what) {
  return failure(Reason::kUnsupported, "the store " + what + ". Check the store and any proxy in front of it");
}

}  // namespace

std::string url_encoded(std::string_view text, bool slashes_too) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string out;
  for (char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool plain = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
                       std::string_view("-._~").find(c) != std::string_view::npos || (c == '/' && !slashes_too);
    if (plain)
      out += c;
    else
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
  }
  return out;
}

std::string bucket_url(const S3Settings& settings, const std::string& bucket) {
  if (!settings.endpoint.empty()) {
    std::string endpoint = settings.endpoint;
    while (endpoint.ends_with('/')) endpoint.pop_back();
    return endpoint + "/" + bucket;
  }
  const std::string host =
      "s3." + settings.region + ".amazonaws.com" + (settings.region.starts_with("cn-") ? ".cn" : "");
  return bucket.find('.') == std::string::npos ? "https://" + bucket + "." + host : "https://" + host + "/" + bucket;
}

uint64_t part_bytes(size_t number) {
  constexpr uint64_t kFirst = 8 << 20;
  constexpr size_t kPartsOfOneSize = 1000;
  return kFirst << (number / kPartsOfOneSize);
}

S3Store::S3Store(S3Settings settings, std::string bucket)
    : settings_(std::move(settings)),
      bucket_(std::move(bucket)),
      url_(bucket_url(settings_, bucket_)),
      http_({settings_.access_key, settings_.secret_key, settings_.region, settings_.ca_file}) {}
S3Store::~S3Store() = default;

Result<S3Store::Answer> S3Store::ask(const Call& call) {
  HttpRequest request;
  request.method = call.method;
  // A bucket in the host's name has "/" for its path.
  const bool in_host = url_.find('/', url_.find("://") + 3) == std::string::npos;
  request.url = url_ + (call.name.empty() ? (in_host ? "/" : "") : "/" + url_encoded(call.name, false)) +
                (call.query.empty() ? "" : "?" + call.query);
  Sha256 sha;
  sha.add(call.body);
  request.headers = call.headers;
  request.headers.push_back("x-amz-content-sha256: " + hex_of(sha.digest()));
  if (!settings_.session_token.empty()) request.headers.push_back("x-amz-security-token: " + settings_.session_token);
  request.body = call.body;
  request.reply_bytes_max += call.reply_bytes;
  request.deadline = call.patient ? kPatientDeadline
                                  : kDeadline + milliseconds((call.body.size() + call.reply_bytes) / kBytesPerMilliMin);
  request.patient = call.patient;
  for (int number = 1;; number++) {
    Result<HttpReply> reply = http_.send(request);
    const bool again =
        reply.is_ok() ? s3_busy(reply->status, reply->body) : reason_of(reply.status()) == Reason::kUnreachable;
    if (!again || number == kTries) {
      if (!reply.is_ok()) return reply.status();
      return Answer{std::move(*reply), number > 1};
    }
    wait_before_try(number);
  }
}

Status S3Store::error_of(const HttpReply& reply) const {
  return s3_error({reply.status, reply.body, http_time(reply.header("date")), time(nullptr), bucket_, settings_.region,
                   reply.header("x-amz-bucket-region")});
}

Result<S3Store::Answer> S3Store::must(const Call& call) {
  ASSIGN_OR_RETURN(Answer answer, ask(call));
  if (!success(answer.reply)) return error_of(answer.reply);
  return answer;
}

// A request that makes an object of so many bytes appear.
Status S3Store::write_once(const Call& call, uint64_t bytes) {
  Call guarded = call;
  if (knows_if_none_match_) guarded.headers.emplace_back("If-None-Match: *");
  ASSIGN_OR_RETURN(const Answer answer, ask(guarded));
  if (success(answer.reply)) return {};
  constexpr int kNotImplemented = 501;
  if (knows_if_none_match_ && answer.reply.status == kNotImplemented) {
    knows_if_none_match_ = false;
    return write_once(call, bytes);
  }
  Status error = error_of(answer.reply);
  // A try that broke off may have been done all the same: then its object is in the way of the next.
  if (answer.repeated && (error.code() == Code::kAlreadyExists || error.code() == Code::kNotFound)) {
    ASSIGN_OR_RETURN(const std::optional<Object> there, find(call.name));
    if (there && there->bytes == bytes) return {};
  }
  return error;
}

Result<std::vector<Object>> S3Store::list_page(const std::string& prefix, int keys_max, std::string& token) {
  const std::string from = token.empty() ? "" : "continuation-token=" + url_encoded(token, true) + "&";
  ASSIGN_OR_RETURN(const Answer answer, must({.query = from + "list-type=2&max-keys=" + std::to_string(keys_max) +
                                                       "&prefix=" + url_encoded(prefix, true)}));
  std::vector<Object> out;
  for (std::string_view item : xml_elements(answer.reply.body, "Contents"))
    out.push_back({xml_text(item, "Key"), strtoull(xml_text(item, "Size").c_str(), nullptr, 10),
                   unix_time(xml_text(item, "LastModified"))});
  const bool truncated = xml_text(answer.reply.body, "IsTruncated") == "true";
  token = truncated ? xml_text(answer.reply.body, "NextContinuationToken") : "";
  // find() asks for one key and needs no next page.
  if (truncated && token.empty() && keys_max > 1)
    return protocol_error("truncates the list of " + url(prefix) + " without a continuation token");
  return out;
}

Result<std::vector<Object>> S3Store::list(const std::string& folder) {
  std::vector<Object> out;
  std::string token;
  std::set<std::string> tokens_seen;
  do {
    ASSIGN_OR_RETURN(std::vector<Object> page, list_page(folder, kKeysMax, token));
    if (!tokens_seen.insert(token).second)
      return protocol_error("repeats a continuation token in the list of " + url(folder));
    std::move(page.begin(), page.end(), std::back_inserter(out));
  } while (!token.empty());
  std::sort(out.begin(), out.end(), [](const Object& a, const Object& b) { return a.name < b.name; });
  return out;
}

// By a list and not by HEAD, whose answers have no body that tells a missing bucket from a missing object. Of all names
// that begin so the name itself comes first.
Result<std::optional<Object>> S3Store::find(const std::string& name) {
  std::string token;
  ASSIGN_OR_RETURN(std::vector<Object> page, list_page(name, 1, token));
  if (page.empty() || page[0].name != name) return std::optional<Object>();
  return std::optional(std::move(page[0]));
}

Status S3Store::get(const std::string& name, Sink& to) {
  std::string etag;
  for (uint64_t at = 0, total = 1; at < total;) {
    const std::string range = "Range: bytes=" + std::to_string(at) + "-" + std::to_string(at + kRangeBytes - 1);
    ASSIGN_OR_RETURN(const Answer answer, ask({.name = name, .headers = {range}, .reply_bytes = kRangeBytes}));
    const HttpReply& reply = answer.reply;
    constexpr int kPartial = 206, kNoSuchRange = 416;
    if (reply.status == kNoSuchRange && at == 0) return {};  // empty
    if (reply.status < 200 || reply.status >= 300) return error_of(reply);
    if (at > 0 && (reply.header("etag") != etag || reply.status != kPartial))
      return failure(Reason::kDamaged, url(name) + " changed while it was read");
    etag = reply.header("etag");
    const std::string whole = reply.header("content-range");  // "bytes 0-99/1234"
    if (reply.status == kPartial && reply.body.empty() && !whole.ends_with("/0"))
      return protocol_error("sends no bytes for a range of " + url(name));
    total =
        reply.status == kPartial ? strtoull(whole.substr(whole.find('/') + 1).c_str(), nullptr, 10) : reply.body.size();
    at += reply.body.size();
    if (!reply.body.empty()) RETURN_IF_ERROR(to.write(reply.body));
  }
  return {};
}

// One request for a small object, else a multipart upload. What the store has of one that does not end is dropped.
class S3Upload : public Sink {
 public:
  S3Upload(S3Store& store, std::string name) : store_(store), name_(std::move(name)) {}
  ~S3Upload() override {
    if (!id_.empty()) [[maybe_unused]]
      auto dropped = store_.ask({.method = "DELETE", .name = name_, .query = "uploadId=" + id_});
  }

  Status write(std::string_view bytes) override {
    while (!bytes.empty()) {
      if (part_.size() == part_bytes(tags_.size())) RETURN_IF_ERROR(send_part());
      const size_t some = std::min<uint64_t>(bytes.size(), part_bytes(tags_.size()) - part_.size());
      part_.append(bytes.substr(0, some));
      bytes.remove_prefix(some);
    }
    return {};
  }

  Status finish() override {
    if (id_.empty()) return store_.write_once({.method = "PUT", .name = name_, .body = part_}, part_.size());
    RETURN_IF_ERROR(send_part());
    std::string list = "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">";
    for (size_t i = 0; i < tags_.size(); i++)
      list += "<Part><PartNumber>" + std::to_string(i + 1) + "</PartNumber><ETag>" + xml_escaped(tags_[i]) +
              "</ETag></Part>";
    list += "</CompleteMultipartUpload>";
    RETURN_IF_ERROR(store_.write_once(
        {.method = "POST", .name = name_, .query = "uploadId=" + id_, .body = list, .patient = true}, bytes_));
    id_.clear();
    return {};
  }

 private:
  Status send_part() {
    if (id_.empty()) {
      ASSIGN_OR_RETURN(const S3Store::Answer begun,
                       store_.must({.method = "POST", .name = name_, .query = "uploads="}));
      id_ = url_encoded(xml_text(begun.reply.body, "UploadId"), true);
      if (id_.empty())
        return failure(Reason::kUnsupported, "the store began an upload without an id: it may not be S3");
    }
    const std::string query = "partNumber=" + std::to_string(tags_.size() + 1) + "&uploadId=" + id_;
    ASSIGN_OR_RETURN(const S3Store::Answer sent,
                     store_.must({.method = "PUT", .name = name_, .query = query, .body = part_}));
    tags_.push_back(sent.reply.header("etag"));
    bytes_ += part_.size();
    part_.clear();
    return {};
  }

  S3Store& store_;
  std::string name_;
  std::string id_;  // of the upload, encoded; empty before the first part
  std::vector<std::string> tags_;
  std::string part_;
  uint64_t bytes_ = 0;  // of all parts sent
};

Result<std::unique_ptr<Sink>> S3Store::put(const std::string& name) {
  ASSIGN_OR_RETURN(const std::optional<Object> there, find(name));
  if (there) return failure(Reason::kAlreadyExists, url(name) + " is there already. Nothing is overwritten");
  return std::unique_ptr<Sink>(std::make_unique<S3Upload>(*this, name));
}

Status S3Store::remove(const std::string& name) {
  ASSIGN_OR_RETURN(const Answer answer, ask({.method = "DELETE", .name = name}));
  const Status error = success(answer.reply) ? Status() : error_of(answer.reply);
  return error.code() == Code::kNotFound ? Status() : error;
}

// The first thousand: the next call finds the others.
Result<std::vector<std::string>> S3Store::clean(const std::string& folder, const Stale& stale, bool dry) {
  ASSIGN_OR_RETURN(const Answer answer, must({.query = "prefix=" + url_encoded(folder, true) + "&uploads="}));
  std::vector<std::string> out;
  for (std::string_view item : xml_elements(answer.reply.body, "Upload")) {
    const std::string name = xml_text(item, "Key"), id = xml_text(item, "UploadId");
    if (!name.starts_with(folder) || !stale(name, unix_time(xml_text(item, "Initiated")))) continue;
    if (!dry) {
      ASSIGN_OR_RETURN(const Answer dropped,
                       ask({.method = "DELETE", .name = name, .query = "uploadId=" + url_encoded(id, true)}));
      const Status error = success(dropped.reply) ? Status() : error_of(dropped.reply);
      if (!error.is_ok() && error.code() != Code::kNotFound) return error;
    }
    out.push_back(name);
  }
  return out;
}

}  // namespace fairlead::backup
