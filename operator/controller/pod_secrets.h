// Finds the Secrets that a pod uses, so that the operator notices when one changes. A variable never changes in a
// running container, and older images read their files only once.
#pragma once

#include <map>
#include <string>

#include "operator/kube/api.h"

namespace fairlead::ops {

// A hash of each Secret's data, by the Secret's name. It is empty for a Secret that does not exist.
using SecretVersions = std::map<std::string, std::string>;

Result<SecretVersions> read_secret_versions(kube::Api& api, const std::string& ns, const kube::Json& pod_spec);

// Returns one hash for the Secrets of spec.pods.env. It is empty if there are none, or if one is missing.
Result<std::string> read_env_secrets(kube::Api& api, const std::string& ns, const kube::Json& pod_settings);

}  // namespace fairlead::ops
