#include "server/member/listeners.h"

#include <memory>
#include <utility>

namespace fairlead::server_member {
namespace {

Status cannot_listen(const Listener& listener, const Endpoint& at, const Status& reason) {
  return Status(reason.code(), "--" + std::string(listener.flag) + ": cannot listen on " + at.address + ": " +
                                   std::string(reason.message()));
}

}  // namespace

Status check_addresses(io::Net& net, const Listeners& listeners) {
  std::vector<std::unique_ptr<io::Listener>> bound;  // held together, to detect duplicate addresses
  for (const Listener* listener : {&listeners.peer, &listeners.client, &listeners.client_http, &listeners.metrics}) {
    for (const Endpoint& at : listener->endpoints) {
      Result<std::unique_ptr<io::Listener>> one = net.listen(at.address, [](auto) {});
      if (!one.is_ok()) return cannot_listen(*listener, at, one.status());
      bound.push_back(std::move(*one));
    }
  }
  return {};
}

Result<std::vector<std::string>> listen(net::Server& server, const Listener& listener, net::Router& router,
                                        io::Logger& log) {
  std::vector<std::string> without_tls;
  for (const Endpoint& at : listener.endpoints) {
    Result<std::string> bound = at.tls ? server.listen(at.address, router, *at.tls) : server.listen(at.address, router);
    if (!bound.is_ok()) return cannot_listen(listener, at, bound.status());
    const bool plain = !at.tls || at.tls->also_plain;
    log.info("listening",
             {{"flag", listener.flag}, {"address", *bound}, {"tls", at.tls.has_value()}, {"plain", plain}});
    if (!at.tls) without_tls.push_back(*bound);
  }
  return without_tls;
}

}  // namespace fairlead::server_member
