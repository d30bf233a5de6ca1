// Issues the self-signed certificate for --auto-tls and --peer-auto-tls, which encrypt but do not authenticate.
#pragma once

#include <string>
#include <vector>

#include "base/x509/x509.h"

namespace fairlead::tls {

// As in etcd, the organization is "etcd" and a year has 365 days. The key is random, so the simulator cannot use this.
Result<x509::KeyPair> make_self_cert(const std::vector<std::string>& hosts, int64_t years, int64_t now_seconds);

}  // namespace fairlead::tls
