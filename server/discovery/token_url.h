// v2 discovery: a token that is a URL, of a discovery service or of a directory in any cluster's v2 keys.
//
// URL/_config/size is the number of members. A member creates URL/ID with prevExist=false and the value
// "NAME=URL,NAME=URL". Reads have quorum=true; a wait is a long poll with waitIndex.
//
// Protocol: etcd's --discovery and --discovery-proxy, as of etcd 3.5. Answers come from the network: nothing in them is
// trusted.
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
  std::string proxy;  // likewise; empty: none
  std::string user, password;
  io::Nanos timeout = 7 * io::kSecond;  // of a request that is no wait, with its dial
  tls::DialOptions tls;                 // for https
};

// Refuses a URL or a proxy that cannot work.
Result<std::unique_ptr<Registry>> registry_of_url(const io::World& world, const UrlRequest& request);

}  // namespace fairlead::discovery
