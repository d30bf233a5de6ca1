#include "operator/controller/pod_secrets.h"

#include <openssl/sha.h>

#include <array>

#include "base/text.h"
#include "operator/controller/observe.h"

namespace fairlead::ops {

namespace {

using kube::at;
using kube::Json;
using kube::string_at;

std::string digest(const std::string& text) {
  constexpr size_t kBytesKept = 8;
  std::array<unsigned char, SHA256_DIGEST_LENGTH> bytes{};
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), bytes.data());
  return encode_hex(std::string(bytes.begin(), bytes.begin() + kBytesKept));
}

}  // namespace

Result<SecretVersions> read_secret_versions(kube::Api& api, const std::string& ns, const Json& pod_spec) {
  SecretVersions versions;
  for (const Json& volume : at(pod_spec, {"volumes"})) versions[string_at(volume, {"secret", "secretName"})];
  for (const Json& container : at(pod_spec, {"containers"}))
    for (const Json& variable : at(container, {"env"}))
      versions[string_at(variable, {"valueFrom", "secretKeyRef", "name"})];
  versions.erase("");
  for (auto& [name, version] : versions) {
    const Result<std::optional<Json>> secret = get_optional(api, kube::gvr::kSecrets, {ns, name});
    if (secret.code() == Code::kPermissionDenied) continue;
    RETURN_IF_ERROR(secret.status());
    // The UID keeps those who may read only the pod from testing guesses of a password.
    if (const std::optional<Json>& found = *secret)
      version = digest(kube::uid_of(*found) + at(*found, {"data"}).dump());
  }
  return versions;
}

Result<std::string> read_env_secrets(kube::Api& api, const std::string& ns, const Json& pod_settings) {
  ASSIGN_OR_RETURN(const SecretVersions versions,
                   read_secret_versions(api, ns, {{"containers", Json::array({pod_settings})}}));
  std::string all;
  for (const auto& [name, version] : versions) {
    if (version.empty()) return std::string();
    all += version;
  }
  return all.empty() ? all : digest(all);
}

}  // namespace fairlead::ops
