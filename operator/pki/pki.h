// Issues, parses and verifies the CA and the certificates of a cluster. The current time is always an argument.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/x509/x509.h"

namespace fairlead::pki {

struct Certificate {
  std::string id;                      // the first 16 hex digits of its SHA-256 fingerprint
  int64_t begins_ms = 0, ends_ms = 0;  // notBefore and notAfter, in Unix milliseconds
  std::string common_name;
  std::vector<std::string> names;               // DNS names and IP addresses of subjectAltName, in canonical form
  bool for_servers = true, for_clients = true;  // from the extended key usage
  std::string pem;                              // this certificate without its chain
  bool has_subject = true;                      // false if the subject name is empty
};

// Returns all certificates of a PEM text in order. Fails if there is none or one is malformed.
Result<std::vector<Certificate>> read_certificates(std::string_view pem);

// Matches the host against the certificate's DNS names, including wildcards, and its IP addresses.
bool is_valid_for(const Certificate& certificate, const std::string& host);

// Verifies the certificate against `ca_bundle` at the given time, and checks that the key matches it.
Status check(const x509::KeyPair& pair, std::string_view ca_bundle, int64_t now_ms);

struct CertificateSpec {
  std::string common_name;         // may be empty
  std::vector<std::string> names;  // DNS names and IP addresses; empty for a client certificate
  int64_t lifetime_ms = 0;
};

// Keys are ECDSA P-256. Certificates are backdated to allow for clock skew.
inline constexpr int64_t kBackdateMs = 3'600'000;
Result<x509::KeyPair> make_ca(const CertificateSpec& spec, int64_t now_ms);
Result<x509::KeyPair> issue(const x509::KeyPair& ca, const CertificateSpec& spec, int64_t now_ms);

}  // namespace fairlead::pki
