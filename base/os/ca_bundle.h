// Finds the system's CA certificates. The defaults of OpenSSL and libcurl may be those of another distribution.
#pragma once

#include <unistd.h>

#include <cstdlib>
#include <initializer_list>

namespace fairlead::os {

// Returns the path of the bundle, or an empty string.
inline const char* ca_bundle() {
  for (const char* file : {static_cast<const char*>(std::getenv("SSL_CERT_FILE")), "/etc/ssl/certs/ca-certificates.crt",
                           "/etc/pki/tls/certs/ca-bundle.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                           "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"})
    if (file != nullptr && access(file, R_OK) == 0) return file;
  return "";
}

}  // namespace fairlead::os
