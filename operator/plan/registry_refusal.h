// The error for an etcd discovery service (the registry) that denies access, for example for lack of authentication.
#pragma once

namespace fairlead::plan {

// The operator recognizes the error by this prefix. Retrying does not help. A discovery token identifies a new cluster.
inline constexpr const char* kDiscoveryAccessDenied = "the discovery service denied access to the token: ";

}  // namespace fairlead::plan
