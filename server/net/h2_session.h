// HTTP/2 on one connection (RFC 9113). A stream is a gRPC call or a page (h2_stream.h). Inside of net.
//
// The session acts on the frames from h2::FrameReader, and h2::Output decides what is sent. Every violation of the
// protocol ends the connection, so that a client cannot avoid the limit on resets by provoking them.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/net/connection.h"
#include "server/net/h2_headers.h"
#include "server/net/h2_input.h"
#include "server/net/h2_output.h"
#include "server/net/h2_stream_table.h"
#include "server/net/server_core.h"

namespace fairlead::net {

class H2HttpRequest;
class H2Stream;

constexpr size_t kInOrderReplyBytes = 1 << 20;
constexpr size_t kControlBytesMax = 256 << 10;  // of acknowledgements and refusals that the client has not read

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
    return held_ + queued_ + header_bytes_ + streams_.size() * kCallBytes + reader_.buffer_bytes() +
           output_.control_bytes();
  }
  bool finished() const override;
  bool stalled(io::Nanos now) const override;
  bool may_pause() const override;
  Status sweep(io::Nanos now) override;
  io::Nanos quiet_until() const override;
  bool busy() const override;
  bool is_only_endless() const override;
  void drain() override;
  void lost(const Status& reason) override;

  // --- for its streams
  Core& core() { return core_; }
  Connection& connection() { return connection_; }
  h2::Output& output() { return output_; }
  void return_window(uint32_t stream_id, size_t bytes);  // lets the client send this much more on the stream
  void close_stream(H2Stream& stream);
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
  void on_unary_reply(H2Stream& stream, size_t bytes) {
    if (bytes > kInOrderReplyBytes) [[unlikely]]
      send_in_order(stream);
  }
  void on_data_sent() { ping_strikes_reset_ = may_measure_bandwidth_ = true; }
  void go_away(h2::Error error, std::string_view text);  // and close

 private:
  struct Waiting {  // one of the two
    CallRef call;
    std::shared_ptr<H2HttpRequest> page;
  };

  void on_frame(const h2::Frame& frame);
  void on_headers(const h2::Frame& frame);
  void on_data(const h2::Frame& frame);
  void on_settings(const h2::Frame& frame);
  void on_window_update(const h2::Frame& frame);
  void on_ping(const h2::Frame& frame);
  void end_input(H2Stream& stream);
  void refuse_stream(uint32_t stream_id);
  GrpcCall* open_call(uint32_t stream_id);
  H2Stream& start_request(GrpcCall& call);
  void add_stream(H2Stream& stream);
  bool allow_control_frame(const h2::Frame& frame);
  void submit_ping(bool for_drain);
  void acknowledge_bandwidth_ping();
  void submit_goaway(uint32_t last_stream_id, h2::Error error, std::string_view text = {});
  void submit_final_goaway();
  void run_waiting();
  void send_in_order(H2Stream& stream);
  void end_in_order(H2Stream& stream);

  Core& core_;
  Connection& connection_;
  h2::FrameReader reader_;
  h2::HeaderDecoder decoder_;
  h2::Output output_;
  InputWindows input_{core_, *this};
  StreamTable streams_;
  uint32_t highest_stream_id_ = 0;  // includes refused and ignored streams
  uint32_t accepted_stream_id_ = 0;
  uint32_t received_bytes_ = 0;  // since the last WINDOW_UPDATE for the connection
  // A closed stream's headers count until the end of the turn, because a call on an I/O thread keeps them longer.
  size_t header_bytes_ = 0, closed_header_bytes_ = 0;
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
  bool goaway_received_ = false;
  uint64_t bandwidth_pings_ = 0;
  bool owes_bandwidth_ack_ = false;
  size_t bandwidth_sample_ = 0;  // data that was sent since the last such acknowledgement
};

}  // namespace fairlead::net
