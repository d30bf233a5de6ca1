// Issues and parses X.509 certificates with OpenSSL. No function reads a clock. Thread-safe.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::x509 {

// A certificate and its private key in PEM. Intermediate CAs may follow the certificate.
struct KeyPair {
  std::string certificate;
  std::string key;
};

struct CertificateSpec {
  std::string common_name = {}, organization = {};  // Every empty field of this struct is omitted from the certificate.
  std::vector<std::string> names = {};              // DNS names and IP addresses for subjectAltName
  int64_t not_before = 0, not_after = 0;            // Unix seconds
  // Extensions in the syntax of x509v3_config(5), such as "critical,CA:TRUE".
  std::string basic_constraints = {}, key_usage = {}, extended_key_usage = {};
  std::string subject_key_id = {}, authority_key_id = {};
  int64_t serial = 0;     // 0 selects a random serial number.
  unsigned rsa_bits = 0;  // 0 selects ECDSA P-256.
};

// Generates a key and a certificate. Without an issuer, the certificate is self-signed.
Result<KeyPair> issue(const CertificateSpec& spec, const KeyPair* issuer = nullptr);

using Chain = std::vector<std::shared_ptr<X509>>;
// Fails if the text has no certificate. A malformed certificate is an error if `strict`, and otherwise ends the list.
Result<Chain> parse_certificates(std::string_view pem, bool strict = true);
Result<std::shared_ptr<EVP_PKEY>> parse_key(std::string_view pem);
// Fails unless `key_pem` is the private key of the certificate.
Status check_key(const X509* certificate, std::string_view key_pem);

std::string to_pem(const X509* certificate);
int64_t unix_seconds(const ASN1_TIME* time);
// Returns the DNS names and IP addresses of subjectAltName, in canonical form.
std::vector<std::string> alternative_names(const X509* certificate);
bool is_ip_address(const std::string& name);
// Returns an IP address as inet_ntop writes it, and a DNS name unchanged.
std::string canonical_name(const std::string& name);

}  // namespace fairlead::x509
