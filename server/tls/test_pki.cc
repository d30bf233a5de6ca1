#include "server/tls/test_pki.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "base/x509/x509.h"

namespace fairlead::tls::test {
namespace {

std::string text_of(BIO* bio) {
  char* data = nullptr;
  long size = BIO_get_mem_data(bio, &data);
  std::string out(data, static_cast<size_t>(size));
  BIO_free(bio);
  return out;
}

}  // namespace

Cert make_cert(const CertOptions& options, const Cert* issuer) {
  x509::CertificateSpec spec{.common_name = options.common_name,
                             .not_before = time(nullptr) + options.from_seconds,
                             .not_after = time(nullptr) + options.to_seconds,
                             .serial = options.serial,
                             .rsa_bits = static_cast<unsigned>(options.rsa_bits)};
  if (options.authority) {
    spec.basic_constraints = "critical,CA:TRUE";
    spec.key_usage = "critical,keyCertSign,cRLSign";
  } else {
    spec.key_usage = options.key_usage;
    spec.extended_key_usage = options.extended_usage;
    for (const std::string& name : options.names) spec.names.push_back(name.substr(name.find(':') + 1));
  }
  const x509::KeyPair ca = issuer ? x509::KeyPair{issuer->cert_pem, issuer->key_pem} : x509::KeyPair();
  const x509::KeyPair issued = x509::issue(spec, issuer ? &ca : nullptr).value();
  return {issued.certificate, issued.key};
}

std::string make_crl(const Cert& issuer, const std::vector<long>& serials, bool der) {
  X509_CRL* crl = X509_CRL_new();
  const auto ca = x509::parse_certificates(issuer.cert_pem).value().front();
  const auto key = x509::parse_key(issuer.key_pem).value();
  X509_CRL_set_version(crl, 1);
  X509_CRL_set_issuer_name(crl, X509_get_subject_name(ca.get()));
  ASN1_TIME* now = X509_gmtime_adj(nullptr, 0);
  ASN1_TIME* later = X509_gmtime_adj(nullptr, 3600);
  X509_CRL_set1_lastUpdate(crl, now);
  X509_CRL_set1_nextUpdate(crl, later);
  for (long serial : serials) {
    X509_REVOKED* one = X509_REVOKED_new();
    ASN1_INTEGER* number = ASN1_INTEGER_new();
    ASN1_INTEGER_set(number, serial);
    X509_REVOKED_set_serialNumber(one, number);
    X509_REVOKED_set_revocationDate(one, now);
    ASN1_INTEGER_free(number);
    X509_CRL_add0_revoked(crl, one);
  }
  CHECK(X509_CRL_sign(crl, key.get(), EVP_sha256()) > 0);
  BIO* bio = BIO_new(BIO_s_mem());
  if (der)
    i2d_X509_CRL_bio(bio, crl);
  else
    PEM_write_bio_X509_CRL(bio, crl);
  ASN1_TIME_free(now);
  ASN1_TIME_free(later);
  X509_CRL_free(crl);
  return text_of(bio);
}

}  // namespace fairlead::tls::test
