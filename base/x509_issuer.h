// Makes OpenSSL select the right CA among several with the same subject, as during a CA rotation.
#pragma once

#include <openssl/err.h>
#include <openssl/x509v3.h>

namespace fairlead {

// A callback for X509_STORE_set_check_issued. By default, OpenSSL uses the first CA with the issuer's name.
inline int has_issued(X509_STORE_CTX*, X509* certificate, X509* issuer) {
  const int likely = X509_check_issued(issuer, certificate);
  // A CA that may not sign certificates is accepted here, because OpenSSL's verification reports that error later.
  if (likely != X509_V_OK && likely != X509_V_ERR_KEYUSAGE_NO_CERTSIGN) return 0;
  ERR_set_mark();
  const int signed_by_it = X509_verify(certificate, X509_get0_pubkey(issuer));
  ERR_pop_to_mark();
  return signed_by_it == 1;
}

// Installs has_issued in every X509_STORE that is created from now on, because gRPC does not expose its stores.
inline void choose_issuers_by_signature() {
  const auto on_new_store = [](void* store, void*, CRYPTO_EX_DATA*, int, long, void*) {
    X509_STORE_set_check_issued(static_cast<X509_STORE*>(store), has_issued);
  };
  [[maybe_unused]] static const int index = X509_STORE_get_ex_new_index(0, nullptr, on_new_store, nullptr, nullptr);
}

}  // namespace fairlead
