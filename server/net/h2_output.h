// The sending side of an HTTP/2 connection: the order of its frames, and the client's flow-control windows (RFC 9113,
// section 5.2). Internal to server/net.
//
// Frames of the connection go first, then headers and resets, and then DATA frames by the rank of their stream. Only
// DATA frames wait for a window. Their bytes move from the stream's MessageQueue directly to the connection's OutQueue.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/net/grpc_wire.h"
#include "server/net/h2_frame.h"

namespace fairlead::net::h2 {

// Lower ranks are sent first. The streams of a rank take turns, except that those behind a list keep their order.
enum class Rank : uint8_t { kSmall, kLarge, kBehindOtherList };

// The sending side of a stream. After each change, its owner calls Output::wake().
class Sender {
 public:
  uint32_t stream_id() const { return stream_id_; }
  bool has_sent_end() const { return state_.has_sent_end; }

  MessageQueue out;  // response data that has not been sent yet

 protected:
  virtual ~Sender() = default;
  void begin_stream(uint32_t id) {
    stream_id_ = id;
    state_ = {};
  }
  // `block` must stay valid until it has been sent.
  void set_head(std::string_view block, bool ends_stream) {
    state_.head = block;
    state_.head_ends_stream = ends_stream;
  }

  bool finished_ = false;  // The entire response is queued, or will be produced by refill().

 private:
  friend class Output;
  struct Queue {
    Sender* first = nullptr;
    Sender* last = nullptr;
  };
  struct State {
    Queue* queue = nullptr;
    Sender* previous = nullptr;
    Sender* next = nullptr;
    std::string_view head;  // empty once it has been sent
    int64_t window = 0;     // relative to the client's initial window size
    std::optional<Error> reset;
    Rank rank = Rank::kSmall;
    bool head_ends_stream = false;
    bool has_sent_end = false;
  };

  virtual void refill() {}  // A stream that produces its data on demand must put more than one frame into `out`.
  virtual void on_sent(size_t bytes) = 0;
  virtual std::string_view trailers() { return {}; }  // a header block, or nothing
  // The last frame has been written. This may destroy the stream.
  virtual void on_end_sent(bool was_reset) = 0;

  uint32_t stream_id_ = 0;
  State state_;
};

class Output {
 public:
  void send_control(Type type, uint8_t flags, uint32_t stream, std::string_view payload);
  size_t control_bytes() const { return control_.size(); }

  void wake(Sender& sender) {
    if (sender.state_.queue == nullptr) link(sender, woken_, nullptr);
  }
  void reset(Sender& sender, Error error);  // drops the data that has not been sent
  void set_rank(Sender& sender, Rank rank);
  static void remove(Sender& sender);  // must be called when a stream is closed

  // Both return false if the window overflows.
  bool add_window(uint32_t bytes) { return (window_ += bytes) <= kWindowMax; }
  bool add_window(Sender& sender, uint32_t bytes);
  // If the initial window grows, the caller must call add_window() with 0 bytes for each stream.
  void set_initial_window(uint32_t bytes) { initial_window_ = bytes; }
  uint32_t initial_window() const { return initial_window_; }
  void set_header_table_size(uint32_t bytes);

  // Adds frames until `out` has `bytes_max` bytes, or nothing more can be sent. Returns the bytes of data in them.
  size_t fill(OutQueue& out, size_t bytes_max);

 private:
  static void link(Sender& sender, Sender::Queue& queue, Sender* next);
  Sender::Queue& queue_of(Rank rank) { return ranked_[static_cast<size_t>(rank)]; }
  Sender* next_sender();
  void write_stream(Sender& sender, OutQueue& out);
  void write_data(Sender& sender, OutQueue& out);
  void write_end(Sender& sender, std::string_view block, OutQueue& out);
  void write_block(uint32_t stream, uint8_t flags, std::string_view block, OutQueue& out);

  std::string control_;                  // whole frames
  Sender::Queue woken_;                  // streams that may have any kind of frame to send
  std::array<Sender::Queue, 3> ranked_;  // streams whose data waits for its turn, or for the connection's window
  int64_t window_ = kDefaultWindow;
  uint32_t initial_window_ = kDefaultWindow;
  bool must_shrink_table_ = false;
};

}  // namespace fairlead::net::h2
