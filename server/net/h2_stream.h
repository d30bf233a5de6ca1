// An HTTP/2 stream with its request headers, send queue and flow control. It is the base of GrpcCall and H2HttpRequest,
// and is internal to server/net.
//
// A stream starts as a pooled GrpcCall. An H2HttpRequest takes it over if the request is not gRPC.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "server/net/h2_headers.h"
#include "server/net/h2_output.h"
#include "server/net/h2_session.h"

namespace fairlead::net {

class H2Stream : public h2::Sender {
 public:
  H2Stream(const H2Stream&) = delete;
  H2Stream& operator=(const H2Stream&) = delete;

  bool is_http_request() const { return kind_ == Kind::kHttpRequest; }
  bool answered() const { return head_sent_; }
  bool half_closed() const { return half_closed_; }
  const h2::HeaderList& headers() const { return headers_; }

  struct InputCounts {
    io::Nanos opened = 0;
    size_t header_bytes = 0;
    size_t received_bytes = 0;  // the part of the stream's window that the client has used
    size_t consumed_bytes = 0;  // the part of those that the next WINDOW_UPDATE returns
  };
  InputCounts input;  // maintained by the session

 protected:
  enum class Kind : uint8_t { kCall, kHttpRequest };

  explicit H2Stream(Kind kind) : kind_(kind) {}
  ~H2Stream() override = default;

  // --- request
  // `from` must not have received any body data yet.
  void take_request(H2Stream& from) {
    session_ = from.session_;
    begin_stream(from.stream_id());
    std::swap(headers_, from.headers_);
  }

  // `unfinished_bytes` is the size of the request that is still arriving, as far as it is known.
  void consume(size_t bytes, size_t unfinished_bytes = 0) {
    session_->input().consume(stream_id(), bytes, unfinished_bytes > kLargeRequestBytes);
  }

  // --- response
  // `block` is a constant, or block_.
  void submit_response(std::string_view block, bool ends_stream) {
    head_sent_ = true;
    set_head(block, ends_stream);
    resume();
  }
  void resume() { session_->output().wake(*this); }
  void submit_reset(h2::Error error) { session_->output().reset(*this, error); }

  // Prioritizes streams whose queue fits into one frame, so that events and small responses do not wait for large
  // lists. Larger queues, including backlogs of events, are served round-robin, one frame at a time.
  void rank() {
    bool large = out.bytes() > h2::kPayloadBytesMax;
    if (large == ranked_large_) return;
    ranked_large_ = large;
    session_->output().set_rank(*this, large ? h2::Rank::kLarge : h2::Rank::kSmall);
  }

  H2Session* session_ = nullptr;  // null when detached
  h2::HeaderList headers_;
  std::string block_;  // an encoded header block that waits to be sent
  const Kind kind_;
  bool half_closed_ = false;  // the client has finished sending
  bool head_sent_ = false;
  bool ranked_large_ = false;

 private:
  // The response is complete, but the client is still sending. A reset tells it to stop (RFC 9113, 8.1).
  virtual void stop_input() { submit_reset(h2::Error::kNone); }
  void on_end_sent(bool was_reset) final { was_reset || half_closed_ ? session_->close_stream(*this) : stop_input(); }
};

}  // namespace fairlead::net
