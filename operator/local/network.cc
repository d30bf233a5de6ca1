#include "operator/local/network.h"

#include <arpa/inet.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>

namespace fairlead::local {
namespace {

constexpr int kFirstNetwork = 100, kLastNetwork = 199;

// A name in the abstract namespace of Unix sockets, which has the same scope as the loopback addresses.
Descriptor reserve(const std::string& name) {
  Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
  if (::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return Descriptor();
  return socket;
}

Status check_port(const std::string& ip, uint16_t port) {
  const Descriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = ::inet_addr(ip.c_str());
  if (::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0) return {};
  if (errno != EADDRINUSE) return io_error("cannot listen on " + ip, errno);
  return unavailable("another program listens on port " + std::to_string(port) +
                     " on all addresses, and members need that port: stop it, or bind it to 127.0.0.1 only");
}

}  // namespace

Result<Network> reserve_network() {
  for (int number = kFirstNetwork; number <= kLastNetwork; number++) {
    const std::string prefix = "127." + std::to_string(number) + ".";
    Descriptor reservation = reserve("fairlead-local-" + prefix);
    if (!reservation.is_open()) continue;
    for (const uint16_t port : {2379, 2380, 2381}) RETURN_IF_ERROR(check_port(prefix + "0.1", port));
    return Network{prefix, std::move(reservation)};
  }
  return unavailable("other locally running operators use all available 127.N.0.0/16 networks: stop one of them");
}

}  // namespace fairlead::local
