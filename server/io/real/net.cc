#include "server/io/real/net.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>
#include <vector>

#include "base/check.h"
#include "server/io/real/address.h"
#include "server/io/real/dial.h"
#include "server/io/real/process_stats.h"
#include "server/io/real/tcp_info.h"
#include "server/io/thread.h"

namespace fairlead::io {
namespace {

// --- stream --------------------------------------------------------------------------------------------------------

// States: connecting (the name is looked up, addresses are tried), open, dead (an error is kept for read()).
class RealStream final : public Stream, public Movable, public AckSource, private RealLoop::Pollable {
 public:
  RealStream(RealLoop* loop, int fd, std::string peer) : loop_(loop), fd_(fd), peer_(std::move(peer)) {
    state_ = State::kOpen;
    update_interest();
  }
  RealStream(RealLoop* loop, std::string target) : loop_(loop), peer_(std::move(target)) {}
  ~RealStream() override {
    *alive_ = false;
    give_up_name();
    close_fd();
  }

  void set_handler(StreamHandler* handler) override {
    handler_ = handler;
    if (state_ == State::kDead)
      tell_dead();
    else
      update_interest();
  }
  IoResult read(std::span<char> into) override;
  IoResult writev(std::span<const std::string_view> parts) override;
  void shutdown_write() override {
    if (state_ == State::kOpen) ::shutdown(fd_, SHUT_WR);
  }
  void pause_reading(bool paused) override {
    if (paused_ == paused) return;
    paused_ = paused;
    if (state_ == State::kDead)
      tell_dead();
    else
      update_interest();
  }
  std::string peer_address() const override { return peer_; }
  std::string local_address() const override { return fd_ >= 0 ? local_address_of(fd_) : "unknown"; }
  bool detach() override {
    if (state_ == State::kOpen) set_handler(nullptr);
    return state_ == State::kOpen;
  }
  void attach(Loop& loop) override { loop_ = &dynamic_cast<RealLoop&>(loop); }
  std::optional<AckState> ack_state() const override { return read_ack_state(fd_); }

  void find_name(const std::shared_ptr<NameResolver>& names, const HostPort& host_port);
  void start_connecting(std::vector<SocketAddress> addresses) {
    dial_ = std::make_unique<Dial>(loop_, peer_);
    dial_->start(std::move(addresses), [this](Result<int> outcome) { connected(std::move(outcome)); });
  }
  void fail(Status why);

 private:
  enum class State { kConnecting, kOpen, kDead };

  void on_poll(uint32_t events) override;
  void update_interest();
  void connected(Result<int> outcome);
  void give_up_name() {
    if (names_) names_->cancel(ticket_);
    names_.reset();
  }
  void tell_dead();
  void close_fd() {
    if (handle_) loop_->poll_remove(*handle_);
    handle_.reset();
    if (fd_ >= 0) close(fd_);
    fd_ = -1;
  }

  RealLoop* loop_;
  int fd_ = -1;
  std::string peer_;
  State state_ = State::kConnecting;
  Status error_;
  StreamHandler* handler_ = nullptr;
  bool paused_ = false;
  bool want_write_ = false;
  bool hung_up_ = false;  // seen while paused: not watched again until reading resumes
  std::optional<uint64_t> handle_;
  uint32_t interest_ = 0;
  std::shared_ptr<NameResolver> names_;  // while the name is looked up
  NameResolver::Ticket ticket_;
  std::unique_ptr<Dial> dial_;  // while addresses are tried
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

void RealStream::update_interest() {
  if (fd_ < 0) return;
  uint32_t want = 0;
  if (handler_ != nullptr && !paused_) {
    want |= EPOLLIN;
    hung_up_ = false;
  }
  if (handler_ != nullptr && want_write_) want |= EPOLLOUT;
  // epoll reports errors and hang-ups asked or not; with nobody to tell, the descriptor leaves it.
  if (want == 0 || (hung_up_ && !(want & EPOLLIN))) {
    if (handle_) loop_->poll_remove(*handle_);
    handle_.reset();
    return;
  }
  if (!handle_)
    handle_ = loop_->poll_add(fd_, want, this);
  else if (want != interest_)
    loop_->poll_change(*handle_, want);
  interest_ = want;
}

void RealStream::on_poll(uint32_t events) {
  std::shared_ptr<bool> alive = alive_;
  bool broken = events & (EPOLLERR | EPOLLHUP);
  if (want_write_ && (events & EPOLLOUT || broken)) {
    want_write_ = false;
    update_interest();
    if (handler_ != nullptr) handler_->on_writable();
    if (!*alive) return;
  }
  if (handler_ != nullptr && !paused_) {
    if (events & EPOLLIN || broken) handler_->on_readable();
    return;
  }
  if (broken) {
    hung_up_ = true;
    update_interest();
  }
}

IoResult RealStream::read(std::span<char> into) {
  if (state_ == State::kDead) return {.error = error_};
  if (state_ == State::kConnecting) return {.would_block = true};
  if (into.empty()) return {};
  ssize_t n;
  do {
    n = recv(fd_, into.data(), into.size(), 0);
  } while (n < 0 && errno == EINTR);
  if (n > 0) return {.bytes = static_cast<size_t>(n)};
  if (n == 0) return {.eof = true};
  if (errno == EAGAIN || errno == EWOULDBLOCK) return {.would_block = true};
  return {.error = io_error("read from " + peer_, errno)};
}

IoResult RealStream::writev(std::span<const std::string_view> parts) {
  if (state_ == State::kDead) return {.error = error_};
  if (state_ == State::kConnecting) {
    want_write_ = true;
    return {.would_block = true};
  }
  IoResult result;
  while (!parts.empty()) {
    std::array<iovec, kGatherPartsMax> vectors;
    size_t count = 0;
    size_t total = 0;
    size_t taken = 0;
    for (; taken < parts.size() && count < kGatherPartsMax; ++taken) {
      if (parts[taken].empty()) continue;
      vectors[count++] = {const_cast<char*>(parts[taken].data()), parts[taken].size()};
      total += parts[taken].size();
    }
    if (count == 0) break;
    msghdr message{};
    message.msg_iov = vectors.data();
    message.msg_iovlen = count;
    ssize_t n;
    do {
      // send() is cheaper, because the kernel need not copy a header and a vector.
      n = count == 1 ? send(fd_, vectors[0].iov_base, total, MSG_NOSIGNAL) : sendmsg(fd_, &message, MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    if (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK) {
      result.error = io_error("write to " + peer_, errno);
      return result;
    }
    if (n > 0) result.bytes += static_cast<size_t>(n);
    if (n < 0 || static_cast<size_t>(n) < total) {
      result.would_block = true;
      want_write_ = true;
      update_interest();
      return result;
    }
    parts = parts.subspan(taken);
  }
  return result;
}

void RealStream::find_name(const std::shared_ptr<NameResolver>& names, const HostPort& host_port) {
  names_ = names;
  ticket_ = names->find(host_port.host, [this, port = host_port.port](const NameResolver::Addresses& found) {
    names_.reset();
    if (!found.is_ok()) return fail(found.status());
    std::vector<SocketAddress> addresses = *found;
    for (SocketAddress& address : addresses) address.set_port(port);
    start_connecting(std::move(addresses));
  });
}

void RealStream::connected(Result<int> outcome) {
  dial_.reset();
  if (!outcome.is_ok()) return fail(outcome.status());
  fd_ = *outcome;
  state_ = State::kOpen;
  bool tell_writable = want_write_;
  want_write_ = false;
  update_interest();
  std::shared_ptr<bool> alive = alive_;
  if (handler_ != nullptr) handler_->on_connected();
  if (*alive && tell_writable && handler_ != nullptr) handler_->on_writable();
}

void RealStream::fail(Status why) {
  close_fd();
  state_ = State::kDead;
  error_ = std::move(why);
  tell_dead();
}

// There is no descriptor that could become readable: a post takes its place.
void RealStream::tell_dead() {
  if (handler_ == nullptr || paused_) return;
  loop_->post([this, alive = alive_] {
    if (*alive && handler_ != nullptr && !paused_) handler_->on_readable();
  });
}

// --- listener ------------------------------------------------------------------------------------------------------

class RealListener final : public Listener, private RealLoop::Pollable {
 public:
  RealListener(RealLoop* loop, Logger* log, int fd, std::string unix_path,
               std::function<void(std::unique_ptr<Stream>)> on_accept)
      : loop_(loop),
        log_(log),
        fd_(fd),
        unix_path_(std::move(unix_path)),
        on_accept_(std::move(on_accept)),
        address_(local_address_of(fd)),
        handle_(loop->poll_add(fd, EPOLLIN, this)) {}
  ~RealListener() override {
    if (on_close_) on_close_();
    *alive_ = false;
    loop_->cancel_timer(resume_timer_);
    if (resume_timer_ == 0) loop_->poll_remove(handle_);
    close(fd_);
    if (!unix_path_.empty()) unlink(unix_path_.c_str());
  }
  std::string address() const override { return address_; }
  void on_close(std::function<void()> callback) { on_close_ = std::move(callback); }

 private:
  void on_poll(uint32_t) override;
  void pause(int error);

  RealLoop* loop_;
  Logger* log_;
  int fd_;
  std::string unix_path_;
  std::function<void(std::unique_ptr<Stream>)> on_accept_;
  std::string address_;
  std::function<void()> on_close_;
  uint64_t handle_;
  const uint64_t descriptors_max_ = descriptor_limits().accepted;
  TimerId resume_timer_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

void RealListener::on_poll(uint32_t) {
  std::shared_ptr<bool> alive = alive_;
  for (int i = 0; i < kAcceptsPerTurnMax && *alive; ++i) {
    SocketAddress peer;
    peer.length = sizeof peer.storage;
    int fd = accept4(fd_, reinterpret_cast<sockaddr*>(&peer.storage), &peer.length, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
      if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
        pause(errno);
      else if (errno == EINTR || errno == ECONNABORTED)
        continue;
      return;
    }
    if (static_cast<uint64_t>(fd) >= descriptors_max_) {  // The kernel assigns the lowest free number.
      close(fd);
      return pause(EMFILE);
    }
    on_accept_(std::make_unique<RealStream>(loop_, fd, to_string(peer)));
  }
}

void RealListener::pause(int error) {
  if (log_ != nullptr) {
    log_->warn("failed to accept a connection; retrying", {{"caller", "io/net"},
                                                           {"address", address_},
                                                           {"error", std::strerror(error)},
                                                           {"retry-in-ms", kAcceptPause / kMillisecond}});
  }
  loop_->poll_remove(handle_);
  resume_timer_ = loop_->add_timer(loop_->now() + kAcceptPause, [this] {
    resume_timer_ = 0;
    handle_ = loop_->poll_add(fd_, EPOLLIN, this);
  });
}

// A socket file that nobody listens on is what a killed process left behind; one that answers is somebody's.
Status remove_stale_unix_socket(const std::string& path, const SocketAddress& address) {
  struct stat info;
  if (stat(path.c_str(), &info) != 0) return Status::ok();
  if (!S_ISSOCK(info.st_mode)) return failed_precondition(path + " exists and is not a socket");
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  bool answered = fd >= 0 && ::connect(fd, address.get(), address.length) == 0;
  bool refused = !answered && errno == ECONNREFUSED;
  if (fd >= 0) close(fd);
  if (!refused) return failed_precondition("listen unix:" + path + ": address already in use");
  if (unlink(path.c_str()) != 0) return io_error("unlink " + path, errno);
  return Status::ok();
}

// A socket that listens there. kUnimplemented: the machine does not have that family.
Result<int> listen_on(const SocketAddress& where, const std::string& address, bool reuse_port) {
  int fd = socket(where.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0 && errno == EAFNOSUPPORT)
    return Status(Code::kUnimplemented, "listen " + address + ": address family not supported");
  if (fd < 0) return io_error("cannot create a socket for " + address, errno);
  int on = 1, off = 0;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (where.family() != AF_UNIX) {
    if (reuse_port) setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
    if (where.family() == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    set_tcp_options(fd);  // those that are accepted have them too
  }
  if (bind(fd, where.get(), where.length) == 0 && ::listen(fd, kListenBacklog) == 0) return fd;
  int error = errno;
  close(fd);
  return io_error("listen " + address, error);
}

}  // namespace

// As Go's net.Listen: an unspecified address is every address of the machine, in both families where it has them; of a
// name one address, IPv4 before IPv6, since that is where clients of "localhost" come to.
Result<std::vector<SocketAddress>> RealNet::listen_addresses(const HostPort& host_port) {
  if (host_port.host.empty() || host_port.host == "0.0.0.0" || host_port.host == "::") {
    ASSIGN_OR_RETURN(std::vector<SocketAddress> all, resolve_numeric({"::", host_port.port}));
    ASSIGN_OR_RETURN(std::vector<SocketAddress> v4, resolve_numeric({"0.0.0.0", host_port.port}));
    all.push_back(v4[0]);
    return all;
  }
  auto known = own_names_.find(host_port.host);
  if (known == own_names_.end()) {
    ASSIGN_OR_RETURN(std::vector<SocketAddress> found, resolve_host(host_port.host));
    std::stable_partition(found.begin(), found.end(), [](const auto& a) { return a.family() == AF_INET; });
    known = own_names_.emplace(host_port.host, found[0]).first;
  }
  SocketAddress out = known->second;
  out.set_port(host_port.port);
  return std::vector<SocketAddress>{out};
}

Result<std::unique_ptr<Listener>> RealNet::listen(const std::string& address,
                                                  std::function<void(std::unique_ptr<Stream>)> on_accept) {
  std::string unix_path;
  std::vector<SocketAddress> addresses;
  if (is_unix_address(address)) {
    unix_path = address.substr(5);
    ASSIGN_OR_RETURN(SocketAddress un, unix_address(address));
    RETURN_IF_ERROR(remove_stale_unix_socket(unix_path, un));
    addresses.push_back(un);
  } else {
    ASSIGN_OR_RETURN(HostPort host_port, split_host_port(address));
    ASSIGN_OR_RETURN(addresses, listen_addresses(host_port));
  }
  Result<int> fd = listen_on(addresses[0], address, reuse_port_);
  if (fd.code() == Code::kUnimplemented && addresses.size() > 1) fd = listen_on(addresses[1], address, reuse_port_);
  if (!fd.is_ok()) return fd.status();
  auto listener = std::make_unique<RealListener>(loop_, log_, *fd, unix_path, std::move(on_accept));
  (*listeners_)[listener->address()] = *fd;
  listener->on_close([all = listeners_, key = listener->address()] { all->erase(key); });
  return std::unique_ptr<Listener>(std::move(listener));
}

Result<int> RealNet::share_listener(const std::string& address) const {
  auto it = listeners_->find(address);
  if (it == listeners_->end()) return not_found("no listener on " + address);
  int fd = fcntl(it->second, F_DUPFD_CLOEXEC, 0);
  if (fd < 0) return io_error("dup", errno);
  return fd;
}

std::unique_ptr<Stream> RealNet::connect(const std::string& address) {
  auto stream = std::make_unique<RealStream>(loop_, address);
  if (is_unix_address(address)) {
    auto un = unix_address(address);
    if (un.is_ok())
      stream->start_connecting({*un});
    else
      stream->fail(un.status());
    return stream;
  }
  auto host_port = split_host_port(address);
  if (!host_port.is_ok()) {
    stream->fail(host_port.status());
    return stream;
  }
  auto numeric = resolve_numeric(*host_port);
  if (numeric.is_ok()) {
    stream->start_connecting(*std::move(numeric));
    return stream;
  }
  stream->find_name(names_, *host_port);
  return stream;
}

}  // namespace fairlead::io
