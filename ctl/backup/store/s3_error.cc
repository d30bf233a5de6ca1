#include "ctl/backup/store/s3_error.h"

#include <algorithm>
#include <cstdlib>
#include <string_view>

#include "base/backup_reason.h"
#include "base/time.h"
#include "ctl/backup/store/aws_protocol.h"

namespace fairlead::backup {
namespace {

constexpr int64_t kSkewSecondsMax = 15 * 60;  // the limit of S3 and most compatible stores

bool one_of(std::string_view code, std::initializer_list<std::string_view> all) {
  return std::find(all.begin(), all.end(), code) != all.end();
}

Status skewed(const S3ErrorResponse& a) {
  std::string store = a.store_time >= 0 ? format_rfc3339({a.store_time}) : xml_text(a.body, "ServerTime");
  return failure(Reason::kClockSkewed, "the object store rejected the request because of clock skew: local time " +
                                           format_rfc3339({a.local_time}) + ", server time " +
                                           (store.empty() ? "unknown" : store) + ". Synchronize the clocks");
}

}  // namespace

// Google Cloud Storage sends the code with status 400.
bool s3_not_implemented(int status, const std::string& body) {
  return status == 501 || xml_text(body, "Code") == "NotImplemented";
}

bool s3_credentials_expired(const std::string& body) {
  // MinIO reports an expired key as unknown. A signature fails after only the secret key was replaced.
  return one_of(xml_text(body, "Code"), {"ExpiredToken", "TokenRefreshRequired", "InvalidToken", "InvalidAccessKeyId",
                                         "SignatureDoesNotMatch"});
}

// The codes of Alibaba OSS, Tencent COS and Huawei OBS.
bool s3_requires_virtual_host(const std::string& body) {
  return one_of(xml_text(body, "Code"),
                {"SecondLevelDomainForbidden", "PathStyleDomainForbidden", "VirtualHostDomainRequired"});
}

bool s3_retryable(int status, const std::string& body) {
  constexpr int kTimeout = 408, kTooManyRequests = 429, kInsufficientStorage = 507;
  if (status == kTimeout || status == kTooManyRequests ||
      one_of(xml_text(body, "Code"), {"RequestTimeout", "SlowDown", "OperationAborted", "ConditionalRequestConflict"}))
    return true;
  // The completion of an upload may report an error under status 200.
  const bool failed = status >= 500 || (status == 200 && !parse_xml(body).select_nodes("//Error").empty());
  return failed && !s3_not_implemented(status, body) && status != kInsufficientStorage &&
         !one_of(xml_text(body, "Code"), {"XMinioStorageFull", "QuotaExceeded", "XMinioAdminBucketQuotaExceeded",
                                          "PreconditionFailed", "AccessDenied"});
}

Status s3_error(const S3ErrorResponse& a) {
  const std::string code = xml_text(a.body, "Code");
  std::string detail = xml_text(a.body, "Message");
  detail = "HTTP status " + std::to_string(a.status) + (code.empty() ? "" : ", " + code) +
           (detail.empty() ? "" : ": " + detail);

  const bool refused = a.status == 400 || a.status == 401 || a.status == 403;
  if (code == "RequestTimeTooSkewed" ||
      (refused && a.store_time >= 0 && std::abs(a.store_time - a.local_time) > kSkewSecondsMax))
    return skewed(a);
  if (a.status == 507 ||
      one_of(code, {"XMinioStorageFull", "QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "InsufficientStorage"}))
    return failure(Reason::kStoreFull,
                   "bucket " + a.bucket + " is full (" + detail + "). Raise its quota or prune older backups");
  if (one_of(code, {"PermanentRedirect", "AuthorizationHeaderMalformed", "TemporaryRedirect",
                    "IllegalLocationConstraintException"}) ||
      a.status == 301 || a.status == 307) {
    std::string region = a.bucket_region.empty() ? xml_text(a.body, "Region") : a.bucket_region;
    return failure(Reason::kInvalidArgument, "bucket " + a.bucket + " is not in region " + a.region + " (" + detail +
                                                 "). Set --s3-region or AWS_REGION to " +
                                                 (region.empty() ? "its region" : region));
  }
  if (s3_requires_virtual_host(a.body))
    return invalid_argument("the object store requires the bucket in the host name (" + detail +
                            "). Use --s3-addressing-style virtual");
  if (code.starts_with("KMS."))
    return failure(Reason::kAccessDenied,
                   "the object store cannot use the KMS key (" + detail + "). Check its ID and policy");
  if (code == "NoSuchBucket")
    return failure(Reason::kNoSuchBucket,
                   "bucket " + a.bucket + " does not exist (" + detail + "). Create it, or use another bucket");
  if (one_of(code,
             {"SignatureDoesNotMatch", "InvalidAccessKeyId", "ExpiredToken", "InvalidToken", "InvalidClientTokenId"}))
    return failure(
        Reason::kAccessDenied,
        "the object store rejected the credentials (" + detail +
            "). Check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or the profile or role");
  if (a.status == 401 || a.status == 403 || code == "AccessDenied")
    return failure(Reason::kAccessDenied, "access denied to bucket " + a.bucket + " (" + detail +
                                              "). The credentials need permission to list, read, write and delete "
                                              "objects and to abort multipart uploads");
  if (a.status == 404) return failure(Reason::kNotFound, "object not found (" + detail + ")");
  if (a.status == 412 || code == "PreconditionFailed")
    return failure(Reason::kAlreadyExists, "the object already exists. Backups are never overwritten");
  if (s3_not_implemented(a.status, a.body))
    return failure(Reason::kUnsupported, "the object store does not implement this S3 request (" + detail +
                                             "). Upgrade it, or use another one");
  if (s3_retryable(a.status, a.body) || one_of(code, {"InternalError", "ServiceUnavailable", "IncompleteBody"}))
    return failure(Reason::kUnreachable,
                   "the object store is unavailable (" + detail + "). Check its log and try again later");
  return failure(Reason::kError, "the object store rejected the request (" + detail + ")");
}

}  // namespace fairlead::backup
