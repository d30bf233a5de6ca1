// Issues certificates for tests at run time.
#pragma once

#include <ctime>

#include "base/url.h"
#include "base/x509/x509.h"

namespace fairlead::kube {

// `hosts` is a comma-separated list for subjectAltName. Without an issuer, the result is a self-signed CA.
inline x509::KeyPair issue(const std::string& name, const std::string& hosts, const x509::KeyPair* issuer) {
  const x509::CertificateSpec spec{.common_name = name,
                                   .names = split_items(hosts),
                                   .not_before = time(nullptr) - 3600,
                                   .not_after = time(nullptr) + 3600,
                                   .basic_constraints = issuer == nullptr ? "critical,CA:TRUE" : "CA:FALSE"};
  return x509::issue(spec, issuer).value();
}

}  // namespace fairlead::kube
