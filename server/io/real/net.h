// Non-blocking TCP (IPv4, IPv6) and Unix sockets on a RealLoop. One RealNet per loop, used on that loop's thread.
//
// Accepting is bounded per turn. When the process is out of descriptors, listeners pause for kAcceptPause and say so in
// the log, instead of spinning on a backlog that they cannot take.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/io/io.h"
#include "server/io/real/loop.h"
#include "server/io/real/names.h"

namespace fairlead::io {

constexpr int kAcceptsPerTurnMax = 128;
constexpr int kListenBacklog = 1024;
constexpr Nanos kAcceptPause = 100 * kMillisecond;
constexpr size_t kGatherPartsMax = 1024;  // parts of one writev that reach the kernel in one call (IOV_MAX)

class RealNet final : public Net {
 public:
  // `workers` look names up: best some that do nothing else (lookup_workers.h). `log` may be null.
  // `reuse_port`: listeners share their port with those of other processes that want it so, too.
  RealNet(RealLoop* loop, Workers* workers, Logger* log, bool reuse_port = false)
      : loop_(loop),
        log_(log),
        reuse_port_(reuse_port),
        names_(std::make_shared<NameResolver>(loop, workers, resolve_host)) {}
  Result<std::unique_ptr<Listener>> listen(const std::string& address,
                                           std::function<void(std::unique_ptr<Stream>)> on_accept) override;
  std::unique_ptr<Stream> connect(const std::string& address) override;
  // Another descriptor of a listening socket, for the watchdog; by what Listener::address() says.
  Result<int> share_listener(const std::string& address) const;

 private:
  Result<std::vector<SocketAddress>> listen_addresses(const HostPort& host_port);

  RealLoop* loop_;
  Logger* log_;
  bool reuse_port_;
  std::shared_ptr<NameResolver> names_;
  // Of names that were listened on: looked up once, at the start, when the loop may wait.
  std::map<std::string, SocketAddress> own_names_;
  std::shared_ptr<std::map<std::string, int>> listeners_ = std::make_shared<std::map<std::string, int>>();
};

}  // namespace fairlead::io
