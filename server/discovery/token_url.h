// The v2 discovery client. A token is a URL of a discovery service, or of a directory in any cluster's v2 keys.
//
// URL/_config/size is the number of members. A member creates URL/ID with prevExist=false and the value
// "NAME=URL,NAME=URL". Reads have quorum=true; a wait is a long poll with waitIndex.
//
// It implements --discovery and --discovery-proxy as in etcd 3.5. Responses are treated as untrusted input.
#pragma once

#include <memory>
#include <string>

#include "base/status.h"
#include "server/discovery/registry.h"
#include "server/io/io.h"
#include "server/tls/net.h"

namespace fairlead::discovery {

struct UrlRequest {
  std::string url;    // may have "user:password@"
  std::string proxy;  // optional, in the same form
  std::string user, password;
  io::Nanos timeout = 7 * io::kSecond;  // Includes dialing, and does not apply to long polls.
  tls::DialOptions tls;                 // for https
};

// Returns a client for registering and listing members at the URL. Fails if the URL or the proxy is invalid.
Result<std::unique_ptr<Registry>> registry_of_url(const io::World& world, const UrlRequest& request);

}  // namespace fairlead::discovery
