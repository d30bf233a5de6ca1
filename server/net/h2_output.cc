#include "server/net/h2_output.h"

#include <algorithm>
#include <utility>

namespace fairlead::net::h2 {

void Output::send_control(Type type, uint8_t flags, uint32_t stream, std::string_view payload) {
  control_.append(FrameHeader(type, flags, stream, payload.size()).view()).append(payload);
}

void Output::reset(Sender& sender, Error error) {
  if (!sender.state_.reset) sender.state_.reset = error;
  remove(sender);
  wake(sender);
}

void Output::set_rank(Sender& sender, Rank rank) {
  if (sender.state_.queue != &queue_of(std::exchange(sender.state_.rank, rank))) return;
  remove(sender);
  link(sender, queue_of(rank), nullptr);
}

// Inserts the stream before `next`, or at the end.
void Output::link(Sender& sender, Sender::Queue& queue, Sender* next) {
  Sender::State& state = sender.state_;
  state.queue = &queue;
  state.next = next;
  state.previous = std::exchange(next ? next->state_.previous : queue.last, &sender);
  (state.previous ? state.previous->state_.next : queue.first) = &sender;
}

void Output::remove(Sender& sender) {
  Sender::State& state = sender.state_;
  Sender::Queue* queue = std::exchange(state.queue, nullptr);
  if (queue == nullptr) return;
  (state.previous ? state.previous->state_.next : queue->first) = state.next;
  (state.next ? state.next->state_.previous : queue->last) = state.previous;
}

bool Output::add_window(Sender& sender, uint32_t bytes) {
  if (!sender.out.empty()) wake(sender);
  return initial_window_ + (sender.state_.window += bytes) <= kWindowMax;
}

// The table is never used, but the next header block must still confirm a smaller size (RFC 7541, section 4.2).
void Output::set_header_table_size(uint32_t bytes) {
  constexpr uint32_t kDefaultTableBytes = 4096;
  if (bytes < kDefaultTableBytes) must_shrink_table_ = true;
}

size_t Output::fill(OutQueue& out, size_t bytes_max) {
  const int64_t window_before = window_;
  while (true) {
    if (!control_.empty()) out.append(std::exchange(control_, {}));
    Sender* sender = out.size() < bytes_max ? next_sender() : nullptr;
    if (sender == nullptr) return static_cast<size_t>(window_before - window_);
    write_stream(*sender, out);
  }
}

Sender* Output::next_sender() {
  if (woken_.first || window_ == 0) return woken_.first;
  for (const Sender::Queue& queue : ranked_)
    if (queue.first) return queue.first;
  return nullptr;
}

// A stream that this leaves in no queue waits for more data, or for a WINDOW_UPDATE of its own.
void Output::write_stream(Sender& sender, OutQueue& out) {
  Sender::State& state = sender.state_;
  const bool has_turn = state.queue != &woken_ || (state.rank == Rank::kSmall && !queue_of(Rank::kSmall).first);
  remove(sender);
  if (state.reset) {
    send_control(Type::kReset, 0, sender.stream_id_, encode_u32(static_cast<uint32_t>(*state.reset)));
    return sender.on_end_sent(true);
  }
  if (state.has_sent_end) return;
  if (state.head_ends_stream) return write_end(sender, state.head, out);
  if (!state.head.empty()) write_block(sender.stream_id_, 0, std::exchange(state.head, {}), out);
  if (!sender.out.empty()) {
    if (initial_window_ + state.window <= 0) return;
    if (!has_turn || window_ == 0) return link(sender, queue_of(state.rank), nullptr);
    write_data(sender, out);
  }
  if (sender.out.empty() && sender.finished_) write_end(sender, sender.trailers(), out);
}

void Output::write_data(Sender& sender, OutQueue& out) {
  Sender::State& state = sender.state_;
  sender.refill();
  const auto window = static_cast<size_t>(std::min(window_, initial_window_ + state.window));
  const size_t bytes = std::min({sender.out.bytes(), kPayloadBytesMax, window});
  window_ -= static_cast<int64_t>(bytes);
  state.window -= static_cast<int64_t>(bytes);
  out.append(FrameHeader(Type::kData, 0, sender.stream_id_, bytes).view());
  sender.out.move_to(out, bytes);
  sender.on_sent(bytes);
  if (sender.out.empty() || state.queue != nullptr) return;
  Sender::Queue& queue = queue_of(state.rank);
  link(sender, queue, state.rank == Rank::kBehindOtherList ? queue.first : nullptr);
}

// An empty DATA frame needs no window.
void Output::write_end(Sender& sender, std::string_view block, OutQueue& out) {
  if (block.empty())
    out.append(FrameHeader(Type::kData, kEndStream, sender.stream_id_, 0).view());
  else
    write_block(sender.stream_id_, kEndStream, block, out);
  sender.state_.has_sent_end = true;
  sender.on_end_sent(false);
}

void Output::write_block(uint32_t stream, uint8_t flags, std::string_view block, OutQueue& out) {
  constexpr char kTableSizeZero = 0x20;
  if (std::exchange(must_shrink_table_, false))
    return write_block(stream, flags, kTableSizeZero + std::string(block), out);
  for (Type type = Type::kHeaders; !block.empty(); type = Type::kContinuation, flags = 0) {
    const std::string_view part = block.substr(0, kPayloadBytesMax);
    block.remove_prefix(part.size());
    out.append(FrameHeader(type, block.empty() ? flags | kEndHeaders : flags, stream, part.size()).view());
    out.append(part);
  }
}

}  // namespace fairlead::net::h2
