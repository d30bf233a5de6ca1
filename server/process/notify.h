// Tells systemd how far the service is (sd_notify(3): one datagram to the socket that NOTIFY_SOCKET names; a leading
// '@' is the abstract name space). Without the variable nothing happens.
//
// Used by the server and by the sub-commands: "READY=1" when clients are served, as etcd does, and "STOPPING=1" when an
// orderly stop begins.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "server/io/io.h"

namespace fairlead::server {

// Never waits. socket: the value of NOTIFY_SOCKET; empty is success. An error says which address could not be reached
// and why; kUnavailable: the socket is full for now.
Status notify_supervisor(const std::string& socket, std::string_view state);

constexpr io::Nanos kNotifyRetry = 100 * io::kMillisecond;

// Says each state in its order, and again where systemd had no room for it: a service whose "READY=1" is lost is ended.
// Threads: the loop.
class Notifier {
 public:
  using Failed = std::function<void(std::string_view state, const Status& why)>;
  Notifier(io::Loop* loop, std::string socket, Failed failed)
      : loop_(loop), socket_(std::move(socket)), failed_(std::move(failed)) {}
  ~Notifier() { loop_->cancel_timer(retry_); }
  void say(std::string state);

 private:
  void send();

  io::Loop* loop_;
  std::string socket_;
  Failed failed_;
  std::deque<std::string> unsaid_;
  io::TimerId retry_ = 0;
};

}  // namespace fairlead::server
