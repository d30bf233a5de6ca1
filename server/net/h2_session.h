// HTTP/2 on one connection, framed by nghttp2. A stream is a gRPC call or a page (h2_stream.h). Inside of net.
//
// nghttp2 decides what may be sent (priorities, both flow-control windows); the bytes of messages
// never pass through it: its DATA frames are filled from a stream's MessageQueue straight into the
// connection's OutQueue.
#pragma once

#include <nghttp2/nghttp2.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/net/connection.h"
#include "server/net/h2_input.h"
#include "server/net/idle_resets.h"
#include "server/net/server_core.h"

namespace fairlead::net {

class H2HttpRequest;
class H2Stream;

constexpr size_t kInOrderReplyBytes = 1 << 20;

class H2Session final : public Session {
 public:
  H2Session(Core& core, Connection& connection);
  ~H2Session() override;

  Status on_bytes(std::string_view bytes) override;
  bool on_eof() override { return true; }  // a gRPC client that closes its side is gone
  bool fill(OutQueue& out) override;
  void after_flush() override;
  size_t buffer_bytes() const override {
    constexpr size_t kCallBytes = 1024;
    return held_ + queued_ + streams_open_ * kCallBytes;
  }
  bool finished() const override;
  bool stalled(io::Nanos now) const override;
  Status sweep(io::Nanos now) override;
  io::Nanos quiet_until() const override;
  bool busy() const override { return streams_open_ > 0; }
  void drain() override;
  void lost(const Status& reason) override;

  // --- for its streams
  Core& core() { return core_; }
  Connection& connection() { return connection_; }
  nghttp2_session* h2() { return h2_; }
  void mark_dirty() { connection_.mark_dirty(); }
  void queued(ptrdiff_t delta, bool unary);
  template <typename CallOrRequest>
  bool over_queue(const CallOrRequest& stream) const {
    return is_over_queue(core_.options, queued_unary_, [&] { return stream.may_be_long(); });
  }
  InputWindows& input() { return input_; }
  void held(ptrdiff_t delta) {
    held_ += static_cast<size_t>(delta);
    core_.input_bytes += static_cast<size_t>(delta);
  }
  bool over_held() const { return held_ > core_.options.connection_partial_bytes_max; }
  void wait_for_room(ServerCall& call) { waiting_.push_back({call.ref(), nullptr}); }
  void wait_for_room(std::shared_ptr<H2HttpRequest> page) { waiting_.push_back({CallRef(), std::move(page)}); }
  void add_drained(ServerCall& call) { drained_.emplace_back(&call); }
  // Lower ranks are sent first. Streams of rank kLarge take turns, the others keep their order.
  enum class Rank : uint8_t { kSmall, kLarge, kBehindOtherList };
  void set_rank(const H2Stream& stream, Rank rank);
  void on_unary_reply(H2Stream& stream, size_t bytes) {
    if (bytes > kInOrderReplyBytes) [[unlikely]]
      send_in_order(stream);
  }
  void on_data_sent() { ping_strikes_reset_ = may_measure_bandwidth_ = true; }
  // New settings may shrink the HPACK table. The next header block must then say so, which only nghttp2 can do.
  bool may_write_trailers() const { return !settings_changed_; }
  void go_away(uint32_t error, std::string_view text);  // and close

 private:
  friend struct H2Callbacks;
  struct Waiting {  // one of the two
    CallRef call;
    std::shared_ptr<H2HttpRequest> page;
  };

  void refuse_stream(int32_t stream_id);
  std::string with_streams_max(std::string_view frames) const;
  void open_call(int32_t stream_id);
  H2Stream& start_request(GrpcCall& call);
  void add_stream(H2Stream& stream);
  void close_stream(H2Stream& stream);
  H2Stream* stream_of(int32_t stream_id);
  void on_ping(const nghttp2_frame& frame);
  bool allow_control_frame(const nghttp2_frame_hd& head);
  void submit_ping(bool for_drain);
  void run_waiting();
  void send_in_order(H2Stream& stream);
  void end_in_order(H2Stream& stream);

  Core& core_;
  Connection& connection_;
  nghttp2_session* h2_ = nullptr;
  IdleResetFilter idle_resets_;
  InputWindows input_{core_, connection_, h2_};
  OutQueue* filling_ = nullptr;  // during fill()
  bool fill_stopped_ = false;
  H2Stream* streams_ = nullptr;  // open ones
  uint32_t streams_open_ = 0;
  GrpcCall* headers_call_ = nullptr;  // whose header block is being read
  size_t queued_ = 0, queued_unary_ = 0;
  size_t held_ = 0;
  std::vector<Waiting> waiting_;  // complete unary calls and pages, while over_queue()
  std::vector<CallRef> drained_;
  std::vector<H2Stream*> in_order_;  // open, with replies above kInOrderReplyBytes; oldest first
  io::Nanos last_taken_;  // progress of the client in taking answers
  io::RateLimit resets_, control_frames_;
  io::Nanos last_ping_ = 0;  // of the client
  int ping_strikes_ = 0;
  bool ping_strikes_reset_ = true;
  bool may_measure_bandwidth_ = false;  // Data was sent since the client's last ping.
  io::Nanos ping_sent_ = 0;  // ours, unanswered
  bool draining_ = false, final_goaway_ = false, closing_ = false, goaway_sent_ = false;
  bool settings_said_ = false;
  bool settings_changed_ = false;  // The client has sent SETTINGS since this side last sent headers.
};

}  // namespace fairlead::net
