#include "base/x509/x509.h"

#include <arpa/inet.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

#include <array>

namespace fairlead::x509 {
namespace {

constexpr int kSerialBits = 127;

// Without a callback, OpenSSL would prompt for a password on the terminal.
int no_password(char*, int, int, void*) { return -1; }

std::shared_ptr<BIO> reader_of(std::string_view text) {
  return {BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())), BIO_free};
}

// Returns what `write` writes to a BIO.
template <typename Write>
std::string capture(Write write) {
  const std::shared_ptr<BIO> out(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(write(out.get()) == 1);
  char* data = nullptr;
  const long size = BIO_get_mem_data(out.get(), &data);
  return {data, static_cast<size_t>(size)};
}

std::shared_ptr<ASN1_OCTET_STRING> parse_address(const std::string& name) {
  return {a2i_IPADDRESS(name.c_str()), ASN1_OCTET_STRING_free};
}

std::string format_address(const ASN1_OCTET_STRING* address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (const int size = ASN1_STRING_length(address); size == 4 || size == 16)
    inet_ntop(size == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(address), text.data(), text.size());
  return text.data();
}

bool set_serial(X509* certificate, int64_t serial) {
  if (serial != 0) return ASN1_INTEGER_set_int64(X509_get_serialNumber(certificate), serial) == 1;
  const std::shared_ptr<BIGNUM> number(BN_new(), BN_free);
  return BN_rand(number.get(), kSerialBits, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr;
}

bool add_to_subject(X509* certificate, const char* field, const std::string& value) {
  return value.empty() ||
         X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), field, MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(value.c_str()), -1, -1, 0) == 1;
}

bool add_extensions(X509* certificate, X509* issuer, const CertificateSpec& spec) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int nid, const std::string& value) {
    if (value.empty()) return true;
    const std::shared_ptr<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()),
                                                    X509_EXTENSION_free);
    return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
  };
  std::string names;
  for (const std::string& name : spec.names) {
    if (name.empty() || name.find(',') != std::string::npos) continue;  // A comma would start another name.
    names.append(names.empty() ? "" : ",").append(is_ip_address(name) ? "IP:" : "DNS:").append(name);
  }
  return add(NID_basic_constraints, spec.basic_constraints) && add(NID_key_usage, spec.key_usage) &&
         add(NID_ext_key_usage, spec.extended_key_usage) && add(NID_subject_key_identifier, spec.subject_key_id) &&
         add(NID_authority_key_identifier, spec.authority_key_id) && add(NID_subject_alt_name, names);
}

}  // namespace

Result<KeyPair> issue(const CertificateSpec& spec, const KeyPair* issuer) {
  const std::shared_ptr<EVP_PKEY> key(spec.rsa_bits > 0 ? EVP_RSA_gen(spec.rsa_bits) : EVP_EC_gen("P-256"),
                                      EVP_PKEY_free);
  const std::shared_ptr<X509> owner(X509_new(), X509_free);
  X509* const certificate = owner.get();
  Chain signers{owner};
  std::shared_ptr<EVP_PKEY> signing_key = key;
  if (issuer != nullptr) {
    ASSIGN_OR_RETURN(signers, parse_certificates(issuer->certificate));
    ASSIGN_OR_RETURN(signing_key, parse_key(issuer->key));
  }
  const bool ok = key && owner && X509_set_version(certificate, X509_VERSION_3) == 1 &&
                  set_serial(certificate, spec.serial) &&
                  ASN1_TIME_set(X509_getm_notBefore(certificate), spec.not_before) != nullptr &&
                  ASN1_TIME_set(X509_getm_notAfter(certificate), spec.not_after) != nullptr &&
                  X509_set_pubkey(certificate, key.get()) == 1 && add_to_subject(certificate, "O", spec.organization) &&
                  add_to_subject(certificate, "CN", spec.common_name) &&
                  X509_set_issuer_name(certificate, X509_get_subject_name(signers[0].get())) == 1 &&
                  add_extensions(certificate, signers[0].get(), spec) &&
                  X509_sign(certificate, signing_key.get(), EVP_sha256()) > 0;
  if (!ok) {
    const char* const reason = ERR_reason_error_string(ERR_get_error());
    ERR_clear_error();
    return invalid_argument(std::string("cannot issue a certificate: ") +
                            (reason != nullptr ? reason : "unknown error"));
  }
  const auto write_key = [&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  };
  return KeyPair{to_pem(certificate), capture(write_key)};
}

Result<Chain> parse_certificates(std::string_view pem, bool strict) {
  Chain chain;
  const std::shared_ptr<BIO> in = reader_of(pem);
  while (X509* one = PEM_read_bio_X509(in.get(), nullptr, no_password, nullptr)) chain.emplace_back(one, X509_free);
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  ERR_clear_error();
  if (chain.empty()) return invalid_argument("no PEM certificate found");
  if (strict && !at_end) return invalid_argument("malformed PEM certificate");
  return chain;
}

Result<std::shared_ptr<EVP_PKEY>> parse_key(std::string_view pem) {
  std::shared_ptr<EVP_PKEY> key(PEM_read_bio_PrivateKey(reader_of(pem).get(), nullptr, no_password, nullptr),
                                EVP_PKEY_free);
  ERR_clear_error();
  if (!key) return invalid_argument("no unencrypted PEM private key found");
  return key;
}

Status check_key(const X509* certificate, std::string_view key_pem) {
  ASSIGN_OR_RETURN(const std::shared_ptr<EVP_PKEY> key, parse_key(key_pem));
  const bool matches = X509_check_private_key(certificate, key.get()) == 1;
  ERR_clear_error();
  return matches ? Status() : invalid_argument("the private key does not match the certificate");
}

std::string to_pem(const X509* certificate) {
  return capture([&](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

int64_t unix_seconds(const ASN1_TIME* time) {
  tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

std::vector<std::string> alternative_names(const X509* certificate) {
  std::vector<std::string> out;
  const std::shared_ptr<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      GENERAL_NAMES_free);
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_IPADD) out.push_back(format_address(name->d.iPAddress));
    if (name->type == GEN_DNS)
      out.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
                       ASN1_STRING_length(name->d.dNSName));
  }
  return out;
}

bool is_ip_address(const std::string& name) { return parse_address(name) != nullptr; }

std::string canonical_name(const std::string& name) {
  const std::shared_ptr<ASN1_OCTET_STRING> address = parse_address(name);
  return address ? format_address(address.get()) : name;
}

}  // namespace fairlead::x509
