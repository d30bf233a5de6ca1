// The error for an etcd discovery service (the registry) that denies access, for example for lack of authentication.
#pragma once

namespace fairlead::plan {

// The operator recognizes such an error by this prefix. Retrying does not help. The token names the new cluster.
inline constexpr const char* kDiscoveryAccessDenied = "the discovery service denied access to the token: ";

}  // namespace fairlead::plan
