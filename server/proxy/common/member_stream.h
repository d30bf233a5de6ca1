// A gRPC stream that the proxy opens to a member for its own use. Destroying it cancels the stream, and is allowed
// inside its callbacks. Runs on the event loop.
#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "server/proxy/common/upstream.h"

namespace fairlead::proxy {

class MemberStream final : private net::ClientCallHandler {
 public:
  using OnMessage = std::function<void(const Bytes&)>;
  using OnEnd = std::function<void(const Status&)>;

  MemberStream(io::Loop& loop, Upstream::ClientPtr client, std::string_view path, const net::Metadata& metadata,
               OnMessage on_message, OnEnd on_end)
      : loop_(loop),
        client_(std::move(client)),
        on_message_(std::move(on_message)),
        on_end_(std::move(on_end)),
        call_(&client_->open(path, this, {.metadata = &metadata})) {}
  ~MemberStream() override {
    if (call_) call_->cancel();
    loop_.post([client = std::move(client_)] {});  // A client must not be destroyed inside its own callback.
  }
  MemberStream(const MemberStream&) = delete;
  MemberStream& operator=(const MemberStream&) = delete;

  void send(const Bytes& message) {
    if (call_) call_->send_message(message);
  }

 private:
  void on_message(net::ClientCall&, Bytes message) override {
    OnMessage callback = on_message_;
    callback(message);
  }
  void on_end(net::ClientCall&, const Status& status) override {
    call_ = nullptr;
    OnEnd callback = on_end_;
    callback(status.is_ok() ? unavailable("the member has closed the stream") : status);
  }

  io::Loop& loop_;
  Upstream::ClientPtr client_;
  OnMessage on_message_;
  OnEnd on_end_;
  net::ClientCall* call_;
};

}  // namespace fairlead::proxy
