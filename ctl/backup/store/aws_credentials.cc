#include "ctl/backup/store/aws_credentials.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <nlohmann/json.hpp>

#include "base/backup_reason.h"
#include "base/http/client.h"
#include "base/text.h"
#include "base/url.h"
#include "ctl/backup/store/aws_config.h"
#include "ctl/backup/store/aws_protocol.h"

namespace fairlead::backup {
namespace {

constexpr int64_t kRenewBeforeSeconds = 300;
constexpr int64_t kRenewIntervalSeconds = 30;  // the longest pause between renewal attempts
constexpr int64_t kRereadSeconds = 60;         // Credentials without an expiry may be replaced in their file.
constexpr int kRoleChainMax = 8;
constexpr size_t kCredentialBytesMax = 1 << 20;
constexpr std::chrono::milliseconds kCredentialDeadline{15'000};

Result<Credentials> checked(Credentials credentials, const std::string& source, const std::string& expiration = "") {
  if (credentials.access_key.empty() || credentials.secret_key.empty())
    return failure(Reason::kAccessDenied, "the access key ID or the secret access key is missing from " + source);
  credentials.expires = parse_iso_time(expiration);
  return credentials;
}

Result<Credentials> from_variables() {
  return checked(
      {env_value({"AWS_ACCESS_KEY_ID"}), env_value({"AWS_SECRET_ACCESS_KEY"}), env_value({"AWS_SESSION_TOKEN"})},
      "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
}

Result<Credentials> from_keys(const Profile& profile) {
  return checked(
      {profile.get("aws_access_key_id"), profile.get("aws_secret_access_key"), profile.get("aws_session_token")},
      "profile " + profile.name);
}

Result<Credentials> from_json_text(const std::string& text, const char* token_field, const std::string& source) {
  const nlohmann::json json = nlohmann::json::parse(text, nullptr, false);
  const auto field = [&](const char* name) {
    const auto at = json.find(name);
    return at != json.end() && at->is_string() ? at->get<std::string>() : "";
  };
  return checked({field("AccessKeyId"), field("SecretAccessKey"), field(token_field)}, "the JSON of " + source,
                 field("Expiration"));
}

Result<Credentials> from_process(const Profile& profile) {
  const std::string source = "the credential_process of profile " + profile.name;
  FILE* pipe = popen(profile.get("credential_process").c_str(), "re");  // NOLINT(cert-env33-c): the user's command
  if (pipe == nullptr) return failure(Reason::kError, "cannot start " + source);
  std::string output(kCredentialBytesMax, '\0');
  output.erase(fread(output.data(), 1, output.size(), pipe));
  if (pclose(pipe) != 0) return failure(Reason::kAccessDenied, source + " failed");
  return from_json_text(output, "SessionToken", source);
}

class CredentialChain {
 public:
  CredentialChain(std::string region, const std::string& ca_file)
      : region_(std::move(region)), http_({.ca = {.file = ca_file}, .trust_ca_directory = true}) {}

  Result<Credentials> find() {
    if (!env_value({"AWS_ACCESS_KEY_ID"}).empty()) return from_variables();
    ASSIGN_OR_RETURN(Profile profile, selected_profile());
    sts_url_ = env_value({"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"}, profile.get("endpoint_url"));
    if (sts_url_.empty()) sts_url_ = "https://" + aws_host("sts", region_);
    if (!sts_url_.ends_with('/')) sts_url_ += '/';
    if (const std::string file = env_value({"AWS_WEB_IDENTITY_TOKEN_FILE"}); !file.empty() && !has_source(profile)) {
      profile.settings["web_identity_token_file"] = file;
      profile.settings["role_arn"] = env_value({"AWS_ROLE_ARN"}, profile.get("role_arn"));
      profile.settings["role_session_name"] = env_value({"AWS_ROLE_SESSION_NAME"}, profile.get("role_session_name"));
    }
    return from_profile(profile, 0);
  }

 private:
  static bool has_source(const Profile& profile) {
    return profile.settings.contains("source_profile") || profile.settings.contains("credential_source");
  }

  // `depth` is the number of roles that led here. As the source of a role, a profile's own keys come first.
  Result<Credentials> from_profile(const Profile& profile, int depth) {
    const auto has = [&](const char* key) { return profile.settings.contains(key); };
    if (depth > 0 && has("aws_access_key_id")) return from_keys(profile);
    if (has("web_identity_token_file")) return from_web_identity(profile);
    if (has("role_arn") ? has("mfa_serial") : !has("credential_process") && has("sso_account_id"))
      return failure(Reason::kAccessDenied, "profile " + profile.name + " uses SSO or MFA, which is not supported. " +
                                                "Get keys with 'aws configure export-credentials --format env'");
    if (has("role_arn")) return from_role(profile, depth);
    if (has("aws_access_key_id")) return from_keys(profile);
    if (has("credential_process")) return from_process(profile);
    return depth > 0 ? from_keys(profile) : from_container();
  }

  Result<Credentials> source_of_role(const Profile& profile, int depth) {
    if (depth == kRoleChainMax)
      return invalid_argument("the source_profile settings form a loop at profile " + profile.name);
    if (profile.get("credential_source") == "EcsContainer") return from_container();
    if (profile.get("source_profile").empty())
      return invalid_argument("the role_arn of profile " + profile.name +
                              " needs source_profile, web_identity_token_file or credential_source = EcsContainer");
    ASSIGN_OR_RETURN(const Profile source, load_profile(profile.get("source_profile")));
    return from_profile(source, depth + 1);
  }

  Result<Credentials> from_role(const Profile& profile, int depth) {
    ASSIGN_OR_RETURN(const Credentials source, source_of_role(profile, depth));
    return call_sts(profile, "Action=AssumeRole" + parameter("ExternalId", profile.get("external_id")), &source);
  }

  Result<Credentials> from_web_identity(const Profile& profile) {
    if (profile.get("role_arn").empty())
      return invalid_argument("a web identity token needs a role: set AWS_ROLE_ARN or the profile's role_arn");
    ASSIGN_OR_RETURN(const std::string token, read_credentials_file(profile.get("web_identity_token_file")));
    if (token.empty()) return failure(Reason::kAccessDenied, profile.get("web_identity_token_file") + " is empty");
    return call_sts(profile, "Action=AssumeRoleWithWebIdentity" + parameter("WebIdentityToken", token), nullptr);
  }

  static std::string parameter(const std::string& name, const std::string& value) {
    return value.empty() ? "" : "&" + name + "=" + percent_encode(value);
  }

  Result<Credentials> call_sts(const Profile& profile, std::string form, const Credentials* caller) {
    if (!is_http_url(sts_url_)) return invalid_argument("AWS_ENDPOINT_URL_STS must be http[s]://HOST[:PORT]");
    const std::string session = profile.get("role_session_name");
    form += "&Version=2011-06-15" + parameter("RoleArn", profile.get("role_arn")) +
            parameter("RoleSessionName", session.empty() ? "fairleadctl" : session) +
            parameter("DurationSeconds", profile.get("duration_seconds"));
    http::Request request{.method = "POST",
                          .url = sts_url_,
                          .proxy = std::nullopt,
                          .headers = {{"content-type", "application/x-www-form-urlencoded"}},
                          .body = form};
    if (caller != nullptr) request = signed_request(request, *caller, region_, "sts", time(nullptr));
    const std::string source = "STS at " + sts_url_ + " (role " + profile.get("role_arn") + ")";
    ASSIGN_OR_RETURN(const std::string xml, fetch(request, source, "AWS_ENDPOINT_URL_STS"));
    return checked({xml_text(xml, "AccessKeyId"), xml_text(xml, "SecretAccessKey"), xml_text(xml, "SessionToken")},
                   "the response of " + source, xml_text(xml, "Expiration"));
  }

  Result<Credentials> from_container() {
    constexpr const char* kFullUri = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
    const std::string relative = env_value({"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"});
    http::Request request{.url = relative.empty() ? env_value({kFullUri}) : "http://169.254.170.2" + relative};
    if (request.url.empty())
      return failure(Reason::kAccessDenied,
                     "no credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, select a profile "
                     "with AWS_PROFILE, or give the pod's service account a role");
    if (!is_container_endpoint(request.url))
      return invalid_argument(std::string(kFullUri) + " must use HTTPS, a loopback address or the ECS or EKS agent");
    std::string token = env_value({"AWS_CONTAINER_AUTHORIZATION_TOKEN"});
    if (const std::string file = env_value({"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"}); !file.empty()) {
      ASSIGN_OR_RETURN(token, read_credentials_file(file));
    }
    if (!token.empty()) request.headers["authorization"] = token;
    const std::string source = "the container credentials endpoint";
    ASSIGN_OR_RETURN(const std::string json, fetch(request, source, kFullUri));
    return from_json_text(json, "Token", source);
  }

  Result<std::string> fetch(http::Request request, const std::string& source, const char* url_setting) {
    request.deadline = http::Clock::now() + kCredentialDeadline;
    request.response_bytes_max = kCredentialBytesMax;
    ASSIGN_OR_RETURN(http::Response reply, send_request(http_, request, url_setting));
    if (reply.status == 200) return std::move(reply.body);
    const std::string code = xml_text(reply.body, "Code");
    // STS also returns InvalidIdentityToken if it could not get the provider's signing keys in time.
    const bool temporary = reply.status >= 500 || reply.status == 429 || code == "Throttling" ||
                           code == "IDPCommunicationError" || code == "InvalidIdentityToken";
    const std::string detail = code.empty() ? reply.body : code + ": " + xml_text(reply.body, "Message");
    return failure(temporary ? Reason::kUnreachable : Reason::kAccessDenied,
                   source + " returned no credentials (HTTP status " + std::to_string(reply.status) + ", " +
                       std::string(trimmed(detail).substr(0, 300)) + "). Check the token and the role's trust policy");
  }

  std::string region_, sts_url_;
  http::Client http_;
};

}  // namespace

Result<Credentials> find_credentials(const std::string& region, const std::string& ca_file) {
  return CredentialChain(region, ca_file).find();
}

bool is_container_endpoint(const std::string& url) {
  const Result<Url> parsed = parse_url(url);
  if (!parsed.is_ok() || !is_http_url(url) || !parsed->user.empty()) return false;
  for (const char* host : {"localhost", "::1", "169.254.170.2", "169.254.170.23", "fd00:ec2::23"})
    if (parsed->host == host) return true;
  in_addr address{};
  return parsed->secure() ||
         (parsed->host.starts_with("127.") && inet_pton(AF_INET, parsed->host.c_str(), &address) == 1);
}

Result<Credentials> CredentialCache::get(int64_t now) {
  if (now < renew_at_) return current_;
  const Status status = renew(now).status();
  const bool valid = !current_.access_key.empty() && (current_.expires == 0 || now < current_.expires);
  if (!status.is_ok() && !valid) return status;
  return current_;
}

Result<bool> CredentialCache::renew(int64_t now) {
  const auto schedule = [&] {
    const int64_t left = current_.expires - now;
    renew_at_ = now + std::max(left - kRenewBeforeSeconds, std::min(left / 2, kRenewIntervalSeconds));
    if (current_.expires == 0 && !current_.access_key.empty()) renew_at_ = now + kRereadSeconds;
  };
  schedule();  // in case of a failure
  ASSIGN_OR_RETURN(Credentials fresh, source_());
  const bool changed = fresh.access_key != current_.access_key || fresh.secret_key != current_.secret_key ||
                       fresh.session_token != current_.session_token;
  current_ = std::move(fresh);
  schedule();
  return changed;
}

}  // namespace fairlead::backup
