// Session resumption with stateless tickets (RFC 5077; RFC 8446, 4.6.1).
//
// A resumed handshake does not verify the client's certificate again, so a ticket must not outlive that verification:
// - The ticket keys belong to one SSL_CTX. A change of any certificate, CA or CRL file creates a new one.
// - A ticket expires with the first certificate of the verified chain, or kTlsSessionSeconds after the full handshake.
//   Renewal does not extend that time.
// A client with an unusable ticket gets a full handshake.
#pragma once

struct ssl_ctx_st;

namespace fairlead::tls {

void enable_session_tickets(ssl_ctx_st* server);

}  // namespace fairlead::tls
