#include "server/peer/testing/message_tap.h"

#include <algorithm>
#include <string_view>

#include "base/codec.h"
#include "server/peer/channel.h"
#include "server/peer/codec.h"

namespace fairlead::peer {

class MessageTap::Tapped final : public io::Stream, public io::AckSource {
 public:
  Tapped(MessageTap& tap, std::unique_ptr<io::Stream> inner, bool accepted)
      : tap_(tap), inner_(std::move(inner)), magic_left_(accepted ? kMagic.size() : 0) {}
  ~Tapped() override { forget_(); }

  void add(const raft::Message& message) {
    const EncodedMessage encoded = MessageEncoder().encode(message);
    out_ += frame_head(kFrameMessage, encoded.head, encoded.body, encoded.body_crc).view();
    out_ += encoded.body.view();
    if (!reading_) wake();
  }

  io::IoResult read(std::span<char> into) override {
    io::IoResult result;
    if (out_.size() < into.size()) {
      reading_ = true;
      do {
        result = inner_->read(into);
        in_.append(into.data(), result.bytes);
      } while (result.bytes == into.size());
      split_frames();
      reading_ = false;
    }
    if (!result.error.is_ok()) return result;
    result.bytes = out_.copy(into.data(), into.size());
    out_.erase(0, result.bytes);
    if (!out_.empty()) wake();
    // The inner stream reports EOF again once the buffered data has been read.
    if (result.bytes > 0) return {result.bytes};
    result.would_block = !result.eof;
    return result;
  }

  void set_handler(io::StreamHandler* handler) override {
    handler_ = handler;
    inner_->set_handler(handler);
    if (handler != nullptr && !out_.empty()) wake();
  }
  io::IoResult writev(std::span<const std::string_view> parts) override { return inner_->writev(parts); }
  void shutdown_write() override { inner_->shutdown_write(); }
  void pause_reading(bool paused) override { inner_->pause_reading(paused); }
  std::string peer_address() const override { return inner_->peer_address(); }
  std::string local_address() const override { return inner_->local_address(); }
  std::optional<io::AckState> ack_state() const override { return io::ack_state(*inner_); }

 private:
  void split_frames() {
    std::string_view rest = in_;
    const size_t magic = std::min(magic_left_, rest.size());
    out_ += rest.substr(0, magic);
    rest.remove_prefix(magic);
    magic_left_ -= magic;
    while (rest.size() >= kPrefixBytes) {
      const size_t head = load_fixed<uint32_t>(rest.data()), body = load_fixed<uint32_t>(rest.data() + 4);
      const size_t size = kPrefixBytes + head + body;
      if (rest.size() < size) break;
      if (load_fixed<uint32_t>(rest.data() + 12) == kFrameMessage) {
        raft::Message message =
            *decode_message(rest.substr(kPrefixBytes, head), Bytes::copy(rest.substr(size - body, body)));
        tap_.newest_[message.from] = this;
        tap_.filter_(std::move(message), tap_.deliver_);
      } else {
        out_ += rest.substr(0, size);
      }
      rest.remove_prefix(size);
    }
    in_.erase(0, in_.size() - rest.size());
  }
  void wake() {
    tap_.world_.loop->post(lifetime_.guard([this] {
      if (handler_ != nullptr && !out_.empty()) handler_->on_readable();
    }));
  }

  MessageTap& tap_;
  std::unique_ptr<io::Stream> inner_;
  io::StreamHandler* handler_ = nullptr;
  size_t magic_left_;  // only the dialer sends it
  std::string in_;     // an incomplete frame
  std::string out_;    // bytes for the member to read
  bool reading_ = false;
  // A closed connection is destroyed by the loop, which may outlive the tap.
  const std::function<void()> forget_ = tap_.lifetime_.guard(
      [this] { std::erase_if(tap_.newest_, [this](const auto& entry) { return entry.second == this; }); });
  Lifetime lifetime_;
};

Result<std::unique_ptr<io::Listener>> MessageTap::listen(const std::string& address,
                                                         std::function<void(std::unique_ptr<io::Stream>)> on_accept) {
  if (!address.ends_with(suffix_)) return world_.net->listen(address, std::move(on_accept));
  return world_.net->listen(address, [this, on_accept](std::unique_ptr<io::Stream> stream) {
    on_accept(std::make_unique<Tapped>(*this, std::move(stream), true));
  });
}

std::unique_ptr<io::Stream> MessageTap::connect(const std::string& address) {
  std::unique_ptr<io::Stream> stream = world_.net->connect(address);
  if (!address.ends_with(suffix_)) return stream;
  return std::make_unique<Tapped>(*this, std::move(stream), false);
}

void MessageTap::deliver(const raft::Message& message) {
  if (auto it = newest_.find(message.from); it != newest_.end()) it->second->add(message);
}

}  // namespace fairlead::peer
