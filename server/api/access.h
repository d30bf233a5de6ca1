// Who may call what: every gRPC method has a class, and AccessControl wraps each method of the router with the check of
// its class. A method without a class is the administrator's alone, and auth_test.cc fails until it has one:
// a new service adds its lines to the table in methods.cc.
//
//   kOpen      no identity is asked for (a token that is not valid is still refused where etcd refuses it)
//   kAnyUser   any authenticated user; the handler may ask for more
//   kDiagnosis as kAnyUser, and also a local login (local_logins.h); answered promptly without a quorum
//   kAdmin     users with the role root
//   kKeys      authorized by the keys it touches, where it takes effect: the handler hands caller() on to the node
//
// Handlers get the caller by caller(call): inside the handler's first, synchronous part it costs no look-up.
// A stream's handler outlives its token: it asks again, with with_caller(), for each message that needs rights.
//
// While authentication is off all of this is one branch per call.
// Protocol: etcd's auth rules, Documentation/op-guide/authentication of etcd 3.7.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/api/audit.h"
#include "server/api/identity.h"
#include "server/api/local_logins.h"
#include "server/api/methods.h"
#include "server/net/router.h"
#include "server/node/node.h"

namespace fairlead::api {

// An HTTP path is served only if it has a class.
enum class HttpAccess : uint8_t {
  kPublic,     // It shows no keys and changes nothing.
  kAdmin,      // What shows keys or changes something asks with_http_admin().
  kGateway,    // It calls a gRPC method. As in etcd, a certificate with a name is refused.
  kConsole,    // It calls a gRPC method, as the user of a token or of certificate_user().
  kV2,         // The v2 API has its own users, and accepts certificates as etcd does.
  kDiscovery,  // The path contains the token. Creating a token asks with_http_admin().
};
enum HttpPort : uint8_t { kClientPort = 1, kMetricsPort = 2, kPeerPort = 4 };
std::optional<HttpAccess> http_access_of(std::string_view path, HttpPort port);

class AccessControl {
 public:
  AccessControl(const io::World& world, node::Node& node, bool certificate_sign_in = false)
      : loop_(*world.loop),
        node_(node),
        certificate_sign_in_(certificate_sign_in),
        identities_(world, node),
        local_logins_(*world.loop, node) {}

  // Before anything is served: reads the keys of --auth-token, and blocks.
  Status open(std::string_view auth_token);
  // Wraps the methods that the router has now.
  void guard(net::Router& router);

  // The caller's identity; anonymous while authentication is off or where none was shown. Unauthenticated "invalid auth
  // token" for a token that is not valid.
  Result<state::Caller> caller(const net::CallRef& call);
  // For the log; take it while the call is not done.
  Requester requester(const net::CallRef& call);
  // Returns the authenticated user, or while authentication is disabled the name in the client certificate, or "".
  std::string caller_name(const net::ServerCall& call);
  std::string caller_name(const net::HttpRequest& request);
  Status require_admin(const net::CallRef& call);  // etcd's error unless the caller has the role root
  // The same for streams, and for whoever must not be wrong: a token that this member does not know yet is waited for.
  // Runs `use` inside the call where nothing has to be waited for; not at all once the call is done.
  void with_caller(const net::CallRef& call, std::function<void(const Result<state::Caller>&)> use);

  // Returns the user of an HTTP request's certificate, or "". A reverse proxy presents its own certificate for all of its
  // visitors, and cannot always be recognized. So this needs --fairlead-certificate-sign-in.
  std::string_view certificate_user(const net::HttpRequest& request) const;
  // For pages that only root may use: authorized by the token in the header Authorization, else by certificate_user().
  void with_http_admin(const net::HttpRequest& request, std::function<void(const Status&)> use);
  void sign_out(const net::ServerCall& call);  // drops the call's token on this member; a JWT stays valid

  LocalLogins& local_logins() { return local_logins_; }
  Identities& identities() { return identities_; }

 private:
  Status authorize(Access access, const Result<state::Caller>& who) const;
  void run_authorized(Access access, const net::UnaryMethod& inner, net::CallRef call, Bytes request, bool again);
  std::unique_ptr<net::CallHandler> open_authorized(Access access, const net::StreamMethod& inner,
                                                    net::ServerCall& call);

  io::Loop& loop_;
  node::Node& node_;
  const bool certificate_sign_in_;
  Identities identities_;
  LocalLogins local_logins_;
  // While an authorized handler's first part runs: whose call it is.
  const net::ServerCall* authorized_call_ = nullptr;
  const state::Caller* authorized_caller_ = nullptr;
};

}  // namespace fairlead::api
