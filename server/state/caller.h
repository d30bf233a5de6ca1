// Who asks: the identity in whose name a call is authorized. Made at the API edge from a token or a client certificate,
// once per call; checked where the call takes effect (apply, or the serving point of a read), never before.
//
// While authentication is off every caller is anonymous, and may do everything. While it is on, an anonymous caller may
// do only what is open to all: a path that forgets its caller fails closed.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

namespace fairlead::state {

struct Caller {
  enum class Kind : uint8_t {
    kAnonymous,    // no identity was shown
    kSimpleToken,  // as of now: its user's rights of the moment
    kJwt,          // as of the auth revision that the token was signed at
    kCertificate,  // the common name of a verified client certificate
    kCluster,      // the cluster itself (the leader ending a lease): every right; never from the wire
  };

  std::string user;
  uint64_t auth_revision = 0;  // of the user store when the caller was resolved, or that of the token
  Kind kind = Kind::kAnonymous;

  bool anonymous() const { return kind == Kind::kAnonymous; }
  static Caller cluster() {
    Caller c;
    c.kind = Kind::kCluster;
    return c;
  }
};

}  // namespace fairlead::state
