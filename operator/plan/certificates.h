// The TLS state of a cluster, from which the operator plans its next action. It contains no keys or PEM data.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace fairlead::plan {

// kBoth serves HTTP and HTTPS on the same port. Members use kBoth temporarily while TLS is being turned on or off.
enum class Transport : uint8_t { kPlain, kBoth, kTls };

// A Secret or cert-manager Certificate that belongs to the cluster. `uid` is empty if it does not exist.
struct OwnedObject {
  std::string uid;
  std::string resource_version;
  std::string owner_uid;  // UID of the controller owner; must be the cluster's
  bool terminating = false;
};

struct TrustedCa {
  std::string id;        // prefix of the CA certificate's SHA-256 fingerprint
  int64_t since_ms = 0;  // when the CA joined the trust bundle; 0 if it was there from the start
};

// Describes three Secrets. One holds the generated CA, one holds the members' certificate and trust bundle, and one
// holds the clients' certificate and trust bundle. Times are Unix milliseconds.
struct Certificates {
  bool pending = false;                  // cert-manager has not issued the first certificate yet.
  std::string error;                     // set if no certificate can be issued or copied
  std::vector<std::string> authorities;  // IDs of the CAs, generated or provided, whose certificates should be in use
  bool generates_ca = false;             // spec.tls.mode is Auto.
  OwnedObject ca_secret;
  int64_t ca_rotation_ms = 0;     // when the CA must be rotated
  std::string requested_by;       // UID of the FairleadOperation (a user's request) that rotated to this CA
  OwnedObject request;            // the cert-manager Certificate
  bool request_outdated = false;  // The Certificate is missing or differs from the spec.

  OwnedObject members;             // the Secret that member pods mount
  std::vector<TrustedCa> trusted;  // the members' trust bundle
  int64_t in_use_since_ms = 0;     // when the members switched to certificates from the current CA
  int64_t due_ms = 0;              // renewal time; 0 if the certificate must be replaced immediately
  int64_t ends_ms = 0;             // when the member certificate expires

  OwnedObject clients;  // the Secret for client applications
  bool clients_up_to_date = false;

  int64_t overlap_ms = 0;  // how long the old and new CA are both trusted, before and after members switch
};

}  // namespace fairlead::plan
