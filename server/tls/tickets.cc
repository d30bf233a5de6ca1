#include "server/tls/tickets.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>

#include "base/check.h"
#include "base/x509/x509.h"
#include "server/tls/context.h"

namespace fairlead::tls {
namespace {

constexpr unsigned char kSessionContext[] = "fairlead";

// Returns the Unix time against which OpenSSL verifies certificates.
int64_t verification_time(SSL* ssl) {
  const X509_VERIFY_PARAM* param = SSL_get0_param(ssl);
  if ((X509_VERIFY_PARAM_get_flags(param) & X509_V_FLAG_USE_CHECK_TIME) != 0) return X509_VERIFY_PARAM_get_time(param);
  const std::shared_ptr<ASN1_TIME> now(X509_gmtime_adj(nullptr, 0), ASN1_TIME_free);
  CHECK(now != nullptr, "out of memory");
  return x509::unix_seconds(now.get());
}

// A TLS 1.3 client without this extension cannot resume (RFC 8446, 4.2.9), which is the default in Go. OpenSSL 3.0
// would still create a ticket, and decode the client's certificate a second time to do so.
int skip_unusable_ticket(SSL* ssl, int*, void*) {
  const unsigned char* modes = nullptr;
  size_t size = 0;
  if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_psk_kex_modes, &modes, &size) != 1) SSL_set_num_tickets(ssl, 0);
  return SSL_CLIENT_HELLO_SUCCESS;
}

int set_ticket_expiry(SSL* ssl, void*) {
  if (SSL_session_reused(ssl) == 1) return 1;  // The session has the expiry of its first ticket.
  int64_t expiry = verification_time(ssl) + kTlsSessionSeconds;
  const STACK_OF(X509)* chain = SSL_get0_verified_chain(ssl);
  for (int i = 0; i < sk_X509_num(chain); ++i)
    expiry = std::min(expiry, x509::unix_seconds(X509_get0_notAfter(sk_X509_value(chain, i))));
  return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &expiry, sizeof expiry);
}

SSL_TICKET_RETURN check_ticket_expiry(SSL* ssl, SSL_SESSION* session, const unsigned char*, size_t,
                                      SSL_TICKET_STATUS status, void*) {
  if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) return SSL_TICKET_RETURN_IGNORE_RENEW;
  void* data = nullptr;
  size_t size = 0;
  int64_t expiry = 0;
  if (SSL_SESSION_get0_ticket_appdata(session, &data, &size) == 1 && size == sizeof expiry)
    std::memcpy(&expiry, data, size);
  if (verification_time(ssl) >= expiry) return SSL_TICKET_RETURN_IGNORE_RENEW;
  return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

}  // namespace

void enable_session_tickets(ssl_ctx_st* server) {
  SSL_CTX_set_session_cache_mode(server, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_session_id_context(server, kSessionContext, sizeof kSessionContext - 1);
  SSL_CTX_set_num_tickets(server, 1);
  SSL_CTX_set_timeout(server, kTlsSessionSeconds);
  SSL_CTX_set_client_hello_cb(server, skip_unusable_ticket, nullptr);
  SSL_CTX_set_session_ticket_cb(server, set_ticket_expiry, check_ticket_expiry, nullptr);
}

}  // namespace fairlead::tls
