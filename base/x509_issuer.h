// Makes OpenSSL find a certificate's CA as Go does: by its name and its signature, whatever the key identifiers say.
#pragma once

#include <openssl/err.h>
#include <openssl/x509v3.h>

namespace fairlead {

// A callback for X509_STORE_set_check_issued. By default, OpenSSL uses the first CA with the issuer's name, which may
// be the wrong one during a rotation. It also rejects a renewed CA if the certificate names the old serial number.
// OpenSSL checks later that the issuer may sign certificates.
inline int has_issued(X509_STORE_CTX*, X509* certificate, X509* issuer) {
  if (X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(certificate)) != 0) return 0;
  ERR_set_mark();
  const int signed_by_it = X509_verify(certificate, X509_get0_pubkey(issuer));
  ERR_pop_to_mark();
  return signed_by_it == 1;
}

// A faster callback for stores in which no two CAs have the same name. It usually leaves the signature to OpenSSL.
inline int has_likely_issued(X509_STORE_CTX* store, X509* certificate, X509* issuer) {
  return X509_check_issued(issuer, certificate) == X509_V_OK || has_issued(store, certificate, issuer);
}

// Go requires the extension basicConstraints in every issuer, except in a root of version 1. OpenSSL is less strict.
inline bool is_marked_as_ca(X509* certificate) {
  constexpr int kHasBasicConstraints = 1, kIsVersion1Root = 3;
  const int kind = X509_check_ca(certificate);
  return kind == kHasBasicConstraints || kind == kIsVersion1Root;
}

// OpenSSL takes a certificate for self-signed if it has the subject of its CA and no authority key identifier. Go's
// tools issue such certificates. Returns whether that is the current error, and a trusted CA may have issued the
// certificate for `usage`, such as XKU_SSL_SERVER. OpenSSL still checks the certificate itself.
inline bool is_issued_by_ca_of_same_name(X509_STORE_CTX* store, uint32_t usage) {
  if (X509_STORE_CTX_get_error(store) != X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT) return false;
  X509* certificate = X509_STORE_CTX_get0_cert(store);
  constexpr int kSecurityBitsMin = 80;  // This excludes MD5 and SHA-1, as OpenSSL does for other certificates.
  if (int bits = 0;
      X509_get_signature_info(certificate, nullptr, nullptr, &bits, nullptr) != 1 || bits < kSecurityBitsMin)
    return false;
  const auto may_have_issued = [&](X509* ca) {
    return is_marked_as_ca(ca) && (X509_get_extended_key_usage(ca) & (usage | XKU_ANYEKU)) != 0 &&
           (X509_get_extension_flags(ca) & (EXFLAG_CRITICAL | EXFLAG_INVALID)) == 0 &&
           X509_get_ext_by_NID(ca, NID_name_constraints, -1) < 0 &&
           X509_cmp_timeframe(nullptr, X509_get0_notBefore(ca), X509_get0_notAfter(ca)) == 0;
  };
  STACK_OF(X509)* trusted = X509_STORE_CTX_get1_certs(store, X509_get_issuer_name(certificate));
  bool found = false;
  for (int i = 0; i < sk_X509_num(trusted) && !found; ++i)
    found = may_have_issued(sk_X509_value(trusted, i)) && has_issued(store, certificate, sk_X509_value(trusted, i));
  sk_X509_pop_free(trusted, X509_free);
  return found;
}

// Installs these rules in every X509_STORE that a client creates from now on, because gRPC does not expose its stores.
inline void choose_issuers_by_signature() {
  const auto on_new_store = [](void* new_store, void*, CRYPTO_EX_DATA*, int, long, void*) {
    X509_STORE_set_check_issued(static_cast<X509_STORE*>(new_store), has_issued);
    X509_STORE_set_verify_cb(static_cast<X509_STORE*>(new_store), [](int good, X509_STORE_CTX* store) {
      if (good || !is_issued_by_ca_of_same_name(store, XKU_SSL_SERVER)) return good;
      X509_STORE_CTX_set_error(store, X509_V_OK);
      return 1;
    });
  };
  [[maybe_unused]] static const int index = X509_STORE_get_ex_new_index(0, nullptr, on_new_store, nullptr, nullptr);
}

}  // namespace fairlead
