// X.509 certificates of a cluster: makes an authority and what it signs, and reads PEM texts. By OpenSSL, which draws
// the keys; the time is an argument.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/x509/x509.h"

namespace fairlead::pki {

using Pair = x509::KeyPair;

struct Certificate {
  std::string id;                      // the first 16 hex digits of its SHA-256 fingerprint
  int64_t begins_ms = 0, ends_ms = 0;  // Unix milliseconds
  std::string common_name;
  std::vector<std::string> names;  // DNS names and IP addresses of subjectAltName; addresses as tidy() writes them
  bool for_servers = true, for_clients = true;  // by its extended key usage
  std::string pem;                              // itself alone
  bool has_subject = true;
};

// All certificates of a PEM text, in order; an error when there is none or one cannot be read.
Result<std::vector<Certificate>> read_certificates(std::string_view pem);

// By its DNS names, wildcards included, or its addresses.
bool is_for(const Certificate& certificate, const std::string& host);

// Would a peer that trusts `authorities` take this pair at this time? Says why not.
Status check(const Pair& pair, std::string_view authorities, int64_t now_ms);

struct Wanted {
  std::string common_name;         // empty: none
  std::vector<std::string> names;  // DNS names and IP addresses; none: for clients alone
  int64_t lifetime_ms = 0;
};

// Keys are ECDSA P-256. Certificates begin early, for clocks that are behind.
inline constexpr int64_t kEarlyMs = 3'600'000;
Result<Pair> make_authority(const Wanted& wanted, int64_t now_ms);
Result<Pair> issue(const Pair& ca, const Wanted& wanted, int64_t now_ms);

}  // namespace fairlead::pki
