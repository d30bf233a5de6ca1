// The OpenSSL library context for handshakes.
//
// Before 3.2, OpenSSL searches all of its decoders for the public key of every certificate that it parses. That is a
// third of a handshake with client certificates. This context has the algorithms of OpenSSL's default provider, but
// only the decoders for keys in certificates.
#pragma once

#include <openssl/types.h>

namespace fairlead::tls {

// Returns null, which stands for OpenSSL's default context, from 3.2 on and if FIPS or any other provider is
// configured. Thread-safe. The context is never freed.
OSSL_LIB_CTX* handshake_library();

}  // namespace fairlead::tls
