#include "ctl/backup/store/location.h"

#include <strings.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <initializer_list>

#include "base/backup_reason.h"
#include "ctl/backup/store/aws_config.h"
#include "ctl/backup/store/aws_protocol.h"
#include "ctl/backup/store/file_store.h"

namespace fairlead::backup {
namespace {

constexpr std::string_view kS3 = "s3://", kFile = "file://";

std::string first_of(std::initializer_list<std::string> values) {
  for (const std::string& value : values)
    if (!value.empty()) return value;
  return "";
}

Result<S3Settings> s3_settings(const S3Flags& flags) {
  ASSIGN_OR_RETURN(const Profile profile, selected_profile());
  S3Settings s;
  s.endpoint = first_of({flags.endpoint, env_value({"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"})});
  if (s.endpoint.empty() && !profile.get("services").empty())
    return invalid_argument("AWS profile " + profile.name +
                            " has a services section, which is not supported. Set --s3-endpoint");
  s.endpoint = first_of({s.endpoint, profile.get("s3.endpoint_url"), profile.get("endpoint_url")});
  s.ca_file = first_of({flags.ca_file, env_value({"AWS_CA_BUNDLE"}), profile.get("ca_bundle")});
  s.region = first_of({flags.region, env_value({"AWS_REGION", "AWS_DEFAULT_REGION"}), profile.get("region"), s.region});
  s.addressing_style = first_of({flags.addressing_style, profile.get("s3.addressing_style"), s.addressing_style});
  s.kms_key_id = flags.kms_key_id;
  s.encryption = first_of({flags.encryption, s.kms_key_id.empty() ? "" : "aws:kms"});

  if (!s.endpoint.empty() && (!is_http_url(s.endpoint) || s.endpoint.find_last_not_of('/') == s.endpoint.find(':')))
    return invalid_argument("the endpoint '" + s.endpoint + "' must be http[s]://HOST[:PORT]");
  if (s.addressing_style != "auto" && s.addressing_style != "path" && s.addressing_style != "virtual")
    return invalid_argument("the addressing style '" + s.addressing_style + "' must be auto, path or virtual");
  const bool kms = s.encryption == "aws:kms" || s.encryption == "aws:kms:dsse";
  if (!kms && !s.encryption.empty() && s.encryption != "AES256")
    return invalid_argument("--s3-sse must be AES256, aws:kms or aws:kms:dsse");
  if (!kms && !s.kms_key_id.empty()) return invalid_argument("--s3-sse-kms-key-id needs --s3-sse aws:kms");
  return s;
}

std::string without_slashes(std::string name) {
  while (name.ends_with('/')) name.pop_back();
  name.erase(0, std::min(name.find_first_not_of('/'), name.size()));
  return name;
}

Result<Location> open_bucket(const std::string& rest, const S3Flags& flags) {
  const size_t slash = std::min(rest.find('/'), rest.size());
  const std::string bucket = rest.substr(0, slash);
  if (bucket.empty())
    return failure(Reason::kInvalidArgument, "the URL has no bucket name: expected s3://BUCKET/PREFIX");
  if (bucket.find_first_of("?#@\\ ") != std::string::npos)
    return invalid_argument("'" + bucket + "' is not a valid bucket name: expected s3://BUCKET/PREFIX");
  ASSIGN_OR_RETURN(const S3Settings settings, s3_settings(flags));
  const auto credentials = [settings] { return find_credentials(settings.region, settings.ca_file); };
  return Location{std::make_unique<S3Store>(settings, bucket, credentials), without_slashes(rest.substr(slash))};
}

// Such as "s3:/bucket", "S3:bucket" or "s3//bucket". A colon elsewhere is common in file names that contain a time.
bool is_mistyped_url(const std::string& path) {
  for (const std::string_view start : {"s3:", "s3;/", "s3//", "file:", "file//"})
    if (strncasecmp(path.c_str(), start.data(), start.size()) == 0) return true;
  return path.substr(0, path.find('/')).ends_with(':');
}

}  // namespace

bool is_url(const std::string& text) { return text.starts_with(kS3) || text.starts_with(kFile); }

Result<Location> open_location(const std::string& url, const S3Flags& flags) {
  if (url.starts_with(kS3)) return open_bucket(url.substr(kS3.size()), flags);
  const std::string path = url.starts_with(kFile) ? url.substr(kFile.size()) : url;
  if (path.empty() || (url.starts_with(kFile) && path[0] != '/') || path.find("://") != std::string::npos)
    return failure(Reason::kInvalidArgument,
                   "'" + url + "' is not a valid backup location: expected s3://BUCKET/PREFIX, /DIR or file:///DIR");
  if (is_mistyped_url(path))
    return invalid_argument("'" + url + "' is not a valid URL. Use s3://BUCKET/PREFIX or file:///DIR, or ./" + path +
                            " for a local directory of that name");
  std::error_code error;
  const std::string absolute = std::filesystem::absolute(path, error).lexically_normal().string();
  return Location{std::make_unique<FileStore>(), without_slashes(absolute)};
}

}  // namespace fairlead::backup
