// Opens a TCP connection to the first address of a host that responds (RFC 8305, "Happy Eyeballs"). Address families
// alternate. The next attempt starts when one fails, or in parallel after kNextAddressDelay.
//
// Bounds: kDialsAtOnceMax sockets; at the limit the oldest attempt is closed.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/io/io.h"
#include "server/io/real/address.h"
#include "server/io/real/loop.h"

namespace fairlead::io {

constexpr Nanos kNextAddressDelay = 300 * kMillisecond;  // the same as in Go
constexpr size_t kDialsAtOnceMax = 8;

// These are etcd's TCP keepalive settings. They stop load balancers from dropping idle connections, and detect dead
// hosts. Accepted connections inherit them from the listener (tcp(7)).
constexpr int kKeepAliveIdleSeconds = 30;
constexpr int kKeepAliveIntervalSeconds = 15;
// Limits unsent data in the kernel, which would delay every later watch event on a slow connection.
constexpr int kUnsentBytesMax = 128 * 1024;
void set_tcp_options(int fd);

// Alternates between address families, starting with that of the first address (RFC 8305, section 4).
std::vector<SocketAddress> interleave_families(std::vector<SocketAddress> addresses);

class Dial {
 public:
  using Done = std::function<void(Result<int> socket)>;

  Dial(RealLoop* loop, std::string target);
  ~Dial();
  // `done` runs once, perhaps inside this call, and may destroy this object.
  void start(std::vector<SocketAddress> addresses, Done done);

 private:
  struct Attempt;
  void try_next_address();
  void on_attempt_done(Attempt* attempt, int error);
  void end(Result<int> outcome);

  RealLoop* loop_;
  std::string target_;  // for error messages
  std::vector<SocketAddress> addresses_;
  size_t next_address_ = 0;
  std::deque<std::unique_ptr<Attempt>> attempts_;  // oldest first
  Status last_error_;
  TimerId timer_ = 0;
  Done done_;
};

}  // namespace fairlead::io
