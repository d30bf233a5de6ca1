#include "server/io/real/dial.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace fairlead::io {

void set_tcp_options(int fd) {
  int on = 1, idle = kKeepAliveIdleSeconds, interval = kKeepAliveIntervalSeconds;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof interval);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  int unsent = kUnsentBytesMax;
  setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
}

std::vector<SocketAddress> interleave_families(std::vector<SocketAddress> addresses) {
  if (addresses.empty()) return addresses;
  auto others = std::stable_partition(addresses.begin(), addresses.end(),
                                      [family = addresses[0].family()](const auto& a) { return a.family() == family; });
  std::vector<SocketAddress> out;
  for (auto a = addresses.begin(), b = others; a != others || b != addresses.end();) {
    if (a != others) out.push_back(*a++);
    if (b != addresses.end()) out.push_back(*b++);
  }
  return out;
}

struct Dial::Attempt final : RealLoop::Pollable {
  Attempt(Dial* d, int fd) : dial(d), socket(fd), handle(d->loop_->poll_add(fd, EPOLLOUT, this)) {}
  ~Attempt() override {
    dial->loop_->poll_remove(handle);
    if (socket >= 0) close(socket);
  }
  void on_poll(uint32_t) override {
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size);
    dial->on_attempt_done(this, error);
  }
  Dial* dial;
  int socket;
  uint64_t handle;
};

Dial::Dial(RealLoop* loop, std::string target) : loop_(loop), target_(std::move(target)) {}
Dial::~Dial() { loop_->cancel_timer(timer_); }

void Dial::start(std::vector<SocketAddress> addresses, Done done) {
  addresses_ = interleave_families(std::move(addresses));
  done_ = std::move(done);
  last_error_ = unavailable("connect " + target_ + ": no address was found for the host");
  try_next_address();
}

// Starts connecting to the next usable address. epoll reports success, even if it is immediate.
void Dial::try_next_address() {
  loop_->cancel_timer(std::exchange(timer_, 0));
  while (next_address_ < addresses_.size()) {
    const SocketAddress& address = addresses_[next_address_++];
    int fd = socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
      last_error_ = io_error("cannot create a socket for " + target_, errno);
      continue;
    }
    if (address.family() != AF_UNIX) set_tcp_options(fd);
    if (::connect(fd, address.get(), address.length) != 0 && errno != EINPROGRESS) {
      last_error_ = io_error("connect " + target_, errno);
      close(fd);
      continue;
    }
    if (attempts_.size() >= kDialsAtOnceMax) attempts_.pop_front();
    attempts_.push_back(std::make_unique<Attempt>(this, fd));
    if (next_address_ < addresses_.size())
      timer_ = loop_->add_timer(loop_->now() + kNextAddressDelay, [this] {
        timer_ = 0;
        try_next_address();
      });
    return;
  }
  if (attempts_.empty()) end(last_error_);
}

void Dial::on_attempt_done(Attempt* attempt, int error) {
  auto place = std::find_if(attempts_.begin(), attempts_.end(), [&](const auto& a) { return a.get() == attempt; });
  std::unique_ptr<Attempt> own = std::move(*place);
  attempts_.erase(place);
  int connected = error == 0 ? std::exchange(own->socket, -1) : -1;
  own.reset();  // unregister before the new owner polls the socket
  if (error == 0) return end(connected);
  last_error_ = io_error("connect " + target_, error);
  try_next_address();
}

void Dial::end(Result<int> outcome) {
  attempts_.clear();
  loop_->cancel_timer(std::exchange(timer_, 0));
  std::exchange(done_, nullptr)(std::move(outcome));
}

}  // namespace fairlead::io
