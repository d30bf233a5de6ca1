#include "server/discovery/dns.h"

#include "server/io/real/address.h"

namespace fairlead::discovery {
namespace {

class SystemResolver final : public Resolver {
 public:
  Result<std::vector<SrvRecord>> srv(const std::string& name) override { return dns::look_up_srv(name); }

  Result<std::vector<std::string>> addresses(const std::string& host, const std::string& port) override {
    ASSIGN_OR_RETURN(std::vector<io::SocketAddress> found, io::resolve({host, port}));
    std::vector<std::string> out;
    for (const io::SocketAddress& address : found) out.push_back(io::to_string(address));
    return out;
  }
};

}  // namespace

std::string host_port(const std::string& host, uint16_t port) {
  std::string h = host.find(':') == std::string::npos ? host : "[" + host + "]";
  return h + ":" + std::to_string(port);
}

std::unique_ptr<Resolver> system_resolver() { return std::make_unique<SystemResolver>(); }

}  // namespace fairlead::discovery
