#include "operator/pki/pki.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>

#include "base/text.h"
#include "operator/pki/memo.h"

namespace fairlead::pki {
namespace {

constexpr size_t kIdBytes = 8;
// A cluster has up to five PEM files. In a profile, parsing them took more than half of each reconciliation.
constexpr size_t kMemoSizeMax = 4096;

Result<x509::Chain> parse(std::string_view pem) {
  static auto& memo = *new Memo<x509::Chain>(kMemoSizeMax);  // never freed, because OpenSSL shuts down first
  if (std::optional<x509::Chain> cached = memo.find(pem)) return *std::move(cached);
  ASSIGN_OR_RETURN(x509::Chain chain, x509::parse_certificates(pem));
  memo.add(std::string(pem), chain);
  return chain;
}

Status check_key(const x509::KeyPair& pair, const X509* certificate) {
  static Memo<bool> memo(kMemoSizeMax);  // keyed by a hash, so that no private key is stored
  std::string digest(EVP_MAX_MD_SIZE, '\0');
  const std::string both = pair.certificate + '\0' + pair.key;
  EVP_Digest(both.data(), both.size(), reinterpret_cast<unsigned char*>(digest.data()), nullptr, EVP_sha256(), nullptr);
  if (memo.find(digest)) return {};
  RETURN_IF_ERROR(x509::check_key(certificate, pair.key));
  memo.add(std::move(digest), true);
  return {};
}

std::string id_of(const X509* certificate) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  X509_digest(certificate, EVP_sha256(), digest, &size);
  return encode_hex(std::string(digest, digest + kIdBytes));
}

std::string common_name_of(const X509* certificate) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0) return "";
  const ASN1_STRING* text = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)), static_cast<size_t>(ASN1_STRING_length(text))};
}

// Without the extension it may be used for everything.
bool has_usage(X509* certificate, uint32_t usage) {
  return (X509_get_extended_key_usage(certificate) & (usage | XKU_ANYEKU)) != 0;
}

x509::CertificateSpec common_fields(const CertificateSpec& spec, int64_t now_ms) {
  // RFC 5280, 4.1.2.6: the subject must not be empty, and Java enforces that. A common name would name a user.
  return {.common_name = spec.common_name,
          .organization = spec.common_name.empty() ? "fairlead" : "",
          .not_before = (now_ms - kBackdateMs) / 1000,
          .not_after = (now_ms + spec.lifetime_ms) / 1000};
}

}  // namespace

Result<std::vector<Certificate>> read_certificates(std::string_view pem) {
  ASSIGN_OR_RETURN(const x509::Chain chain, parse(pem));
  std::vector<Certificate> out;
  for (const auto& entry : chain) {
    X509* const one = entry.get();
    out.push_back({id_of(one), x509::unix_seconds(X509_get0_notBefore(one)) * 1000,
                   x509::unix_seconds(X509_get0_notAfter(one)) * 1000, common_name_of(one),
                   x509::alternative_names(one), has_usage(one, XKU_SSL_SERVER), has_usage(one, XKU_SSL_CLIENT),
                   x509::to_pem(one), X509_NAME_entry_count(X509_get_subject_name(one)) > 0});
  }
  return out;
}

bool is_valid_for(const Certificate& certificate, const std::string& given) {
  const std::string host = x509::canonical_name(given);
  const size_t dot = host.find('.');
  const std::string wildcard = dot == std::string::npos ? "" : "*" + host.substr(dot);
  return std::any_of(certificate.names.begin(), certificate.names.end(),
                     [&](const std::string& name) { return name == host || (!wildcard.empty() && name == wildcard); });
}

Status check(const x509::KeyPair& pair, std::string_view ca_bundle, int64_t now_ms) {
  ASSIGN_OR_RETURN(const x509::Chain chain, parse(pair.certificate));
  RETURN_IF_ERROR(check_key(pair, chain[0].get()));
  ASSIGN_OR_RETURN(const x509::Chain trusted, parse(ca_bundle));
  const std::shared_ptr<X509_STORE> store(X509_STORE_new(), X509_STORE_free);
  for (const auto& one : trusted) X509_STORE_add_cert(store.get(), one.get());
  const std::shared_ptr<STACK_OF(X509)> intermediates(sk_X509_new_null(), [](auto* stack) { sk_X509_free(stack); });
  for (size_t i = 1; i < chain.size(); ++i) sk_X509_push(intermediates.get(), chain[i].get());
  const std::shared_ptr<X509_STORE_CTX> context(X509_STORE_CTX_new(), X509_STORE_CTX_free);
  if (X509_STORE_CTX_init(context.get(), store.get(), chain[0].get(), intermediates.get()) != 1)
    return invalid_argument("cannot initialize certificate verification");
  // As in the server, a trusted CA does not have to be a root.
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_CTX_set_time(context.get(), 0, static_cast<time_t>(now_ms / 1000));
  const bool good = X509_verify_cert(context.get()) == 1;
  ERR_clear_error();
  if (good) return {};
  return invalid_argument(std::string("certificate verification failed: ") +
                          X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get())));
}

Result<x509::KeyPair> make_ca(const CertificateSpec& spec, int64_t now_ms) {
  x509::CertificateSpec fields = common_fields(spec, now_ms);
  fields.basic_constraints = "critical,CA:TRUE";
  fields.key_usage = "critical,keyCertSign,cRLSign";
  fields.subject_key_id = "hash";
  return x509::issue(fields);
}

Result<x509::KeyPair> issue(const x509::KeyPair& ca, const CertificateSpec& spec, int64_t now_ms) {
  x509::CertificateSpec fields = common_fields(spec, now_ms);
  fields.names = spec.names;
  fields.basic_constraints = "critical,CA:FALSE";
  fields.key_usage = "critical,digitalSignature";
  // Members are also clients of each other.
  fields.extended_key_usage = spec.names.empty() ? "clientAuth" : "serverAuth,clientAuth";
  fields.authority_key_id = "keyid:always";
  return x509::issue(fields, &ca);
}

}  // namespace fairlead::pki
