#include "server/peer/channel.h"

#include <algorithm>
#include <vector>

#include "base/codec.h"
#include "base/crc32c.h"

namespace fairlead::peer {
namespace {
constexpr size_t kReadChunkBytes = 64 << 10;
constexpr size_t kWritePartsMax = 256;
}  // namespace

Channel::Channel(io::Loop& loop, std::unique_ptr<io::Stream> stream, bool dialed, std::string first,
                 ChannelHandler* handler)
    : loop_(loop),
      stream_(std::move(stream)),
      shared_writer_(dynamic_cast<io::SharedWriter*>(stream_.get())),
      handler_(handler),
      dialed_(dialed),
      magic_seen_(dialed),
      in_(std::move(first)),
      in_end_(in_.size()),
      heard_at_(loop.now()) {}

Channel::~Channel() {
  loop_.cancel_timer(handshake_timer_);
  loop_.cancel_timer(first_timer_);
}

void Channel::start() {
  handshake_timer_ = loop_.add_timer(loop_.now() + kHandshakeTimeout, [this] {
    handshake_timer_ = 0;
    if (!established_) close(unavailable("peer handshake timed out"));
  });
  stream_->set_handler(this);
  // What came with the stream may be all there is to read for now.
  if (in_end_ > 0) {
    first_timer_ = loop_.add_timer(loop_.now(), [this] {
      first_timer_ = 0;
      if (!closed_) parse();
    });
  }
}

void Channel::on_connected() {
  if (dialed_ && !closed_) {
    out_.push_back(Bytes::literal(kMagic));
    queued_bytes_ += kMagic.size();
    send_hello();
    flush();
  }
}

void Channel::send_hello() { send(kFrameHello, encode(handler_->own_hello(*this))); }

static Bytes sized_frame_head(uint8_t type, std::string_view head, size_t body_size, uint32_t body_crc) {
  BytesBuilder builder(kPrefixBytes + head.size());
  char* p = builder.data();
  store_fixed(p, static_cast<uint32_t>(head.size()));
  store_fixed(p + 4, static_cast<uint32_t>(body_size));
  store_fixed(p + 8, body_crc);
  store_fixed(p + 12, static_cast<uint32_t>(type));
  if (!head.empty()) std::memcpy(p + kPrefixBytes, head.data(), head.size());
  store_fixed(p + 16, crc32c_extend(crc32c({p, 16}), head));
  return std::move(builder).finish(kPrefixBytes + head.size());
}

Bytes frame_head(uint8_t type, std::string_view head, const Bytes& body, uint32_t body_crc) {
  return sized_frame_head(type, head, body.size(), body_crc != 0 || body.empty() ? body_crc : crc32c(body.view()));
}

bool Channel::send(uint8_t type, std::string_view head, Bytes body, uint32_t body_crc) {
  if (body.empty()) return send_parts(type, head, {}, body_crc);
  return send_parts(type, head, {&body, 1}, body_crc != 0 ? body_crc : crc32c(body.view()));
}

bool Channel::send_parts(uint8_t type, std::string_view head, std::span<const Bytes> body, uint32_t body_crc) {
  size_t body_size = 0;
  for (const Bytes& part : body) body_size += part.size();
  if (closed_ || queued_bytes_ > kQueueBytesMax) return false;
  if (head.size() > kHeadBytesMax || body_size > kBodyBytesMax) return false;
  queued_bytes_ += kPrefixBytes + head.size() + body_size;
  out_.push_back(sized_frame_head(type, head, body_size, body_crc));
  for (const Bytes& part : body) out_.push_back(part);
  return true;
}

void Channel::flush() {
  while (!closed_ && !out_.empty()) {
    io::IoResult r = write_some();
    if (!r.error.is_ok()) {
      // Reported from on_readable, which comes for a dead stream: no callback from inside send or flush.
      return;
    }
    sent_bytes_ += r.bytes;
    queued_bytes_ -= r.bytes;
    size_t left = r.bytes;
    while (left > 0) {
      size_t rest = out_.front().size();
      if (left < rest) {
        out_.front() = out_.front().slice(left, rest - left);
        break;
      }
      left -= rest;
      out_.pop_front();
    }
    if (r.would_block) return;
  }
  if (close_when_flushed_ && !closed_) stream_->shutdown_write();
}

io::IoResult Channel::write_some() {
  const auto end = out_.begin() + static_cast<ptrdiff_t>(std::min(out_.size(), kWritePartsMax));
  if (shared_writer_) return shared_writer_->write_shared(std::vector<Bytes>(out_.begin(), end));
  std::vector<std::string_view> parts(static_cast<size_t>(end - out_.begin()));
  std::transform(out_.begin(), end, parts.begin(), [](const Bytes& part) { return part.view(); });
  return stream_->writev(parts);
}

void Channel::close(const Status& why) {
  if (closed_) return;
  abandon();
  handler_->on_closed(*this, why);
}

void Channel::abandon() {
  closed_ = true;
  stream_->set_handler(nullptr);
  loop_.cancel_timer(handshake_timer_);
  handshake_timer_ = 0;
  out_.clear();
  queued_bytes_ = 0;
}

void Channel::on_readable() {
  for (size_t total = 0; total < kReadBytesPerTurnMax && !closed_;) {
    const std::span<char> room = make_room();
    const io::IoResult r = stream_->read(room);
    (large_body_ ? large_body_end_ : in_end_) += r.bytes;
    total += r.bytes;
    received_bytes_ += r.bytes;
    if (r.bytes > 0) heard_at_ = loop_.now();
    parse();
    if (r.bytes > 0 && awaits_body_ && !closed_) handler_->on_partial_body(*this);
    if (!r.error.is_ok()) return close(r.error);
    if (r.eof) return close(unavailable("connection closed by the peer"));
    if (r.would_block || r.bytes < std::min(room.size(), kReadChunkBytes)) return;
  }
}

// Room behind in_end_ for one read. The buffer is kept between turns: filling a new one with zeros costs more than
// reading.
std::span<char> Channel::make_room() {
  if (large_body_) return {large_body_->data() + large_body_end_, large_body_->capacity() - large_body_end_};
  if (in_offset_ > 0 && in_.size() - in_end_ < kReadChunkBytes) {
    std::memmove(in_.data(), in_.data() + in_offset_, in_end_ - in_offset_);
    in_end_ -= in_offset_;
    in_offset_ = 0;
  }
  if (in_.size() - in_end_ < kReadChunkBytes)
    in_.resize(std::max(in_end_ + kReadChunkBytes, in_.size() + in_.size() / 2));
  return {in_.data() + in_end_, in_.size() - in_end_};
}

void Channel::parse() {
  if (!magic_seen_) {
    if (in_end_ < kMagic.size()) return;
    if (std::string_view(in_).substr(0, kMagic.size()) != kMagic)
      return close(invalid_argument("the remote side does not use the Fairlead peer protocol"));
    magic_seen_ = true;
    in_offset_ = kMagic.size();
  }
  while (!closed_ && parse_frame()) {
  }
  if (closed_ || in_offset_ < in_end_) return;
  in_offset_ = in_end_ = 0;
}

bool Channel::parse_frame() {
  if (large_body_ && large_body_end_ < large_body_->capacity()) return false;
  std::string_view rest = std::string_view(in_).substr(in_offset_, in_end_ - in_offset_);
  if (rest.size() < kPrefixBytes) return false;
  if (!hello_seen_ && rest.starts_with("HTTP/"))
    return close(failed_precondition("the peer speaks etcd's protocol, which Fairlead does not: replace etcd on that "
                                     "member too, or check its peer URL if it does not run etcd")),
           false;
  auto head_size = load_fixed<uint32_t>(rest.data());
  auto body_size = load_fixed<uint32_t>(rest.data() + 4);
  auto type = load_fixed<uint32_t>(rest.data() + 12);
  if (head_size > kHeadBytesMax || body_size > kBodyBytesMax || type > 255 || (!established_ && body_size != 0))
    return close(invalid_argument("a frame from a peer exceeds the size limits")), false;
  if (rest.size() < kPrefixBytes + head_size) return false;
  std::string_view head = rest.substr(kPrefixBytes, head_size);
  if (crc32c_extend(crc32c(rest.substr(0, 16)), head) != load_fixed<uint32_t>(rest.data() + 16))
    return close(data_loss("checksum mismatch in a frame header from a peer")), false;
  const std::string_view buffered = rest.substr(kPrefixBytes + head_size, body_size);
  awaits_body_ = !large_body_ && buffered.size() < body_size;
  if (awaits_body_) {
    if (body_size < kReadChunkBytes) return false;
    large_body_ = std::make_unique<BytesBuilder>(body_size);
    large_body_end_ = buffered.copy(large_body_->data(), buffered.size());
    in_end_ -= buffered.size();
    return false;
  }
  const Bytes body = large_body_ ? std::move(*large_body_).finish(body_size) : Bytes::copy(buffered);
  large_body_.reset();
  if (!body.empty() && crc32c(body.view()) != load_fixed<uint32_t>(rest.data() + 8))
    return close(data_loss("checksum mismatch in a frame body from a peer")), false;
  in_offset_ += kPrefixBytes + head_size + buffered.size();
  dispatch(static_cast<uint8_t>(type), head, body);
  return true;
}

void Channel::dispatch(uint8_t type, std::string_view head, const Bytes& body) {
  if (type == kFrameHello && !hello_seen_) return on_hello(head);
  if (type == kFrameVerdict) return on_verdict(head);
  if (!established_) return close(invalid_argument("a peer sent a frame before the handshake"));
  if (type == kFramePing) {
    send(kFramePong, head);
    flush();
    return;
  }
  handler_->on_frame(*this, type, head, body);
}

void Channel::on_hello(std::string_view head) {
  hello_seen_ = true;
  Result<Hello> hello = decode_hello(head);
  if (!hello.is_ok()) return close(hello.status());
  theirs_ = *hello;
  Verdict verdict;
  if (theirs_.format_min > kFormatMax || theirs_.format_max < kFormatMin)
    verdict = {Refusal::kFormat, "the two members' versions are too far apart: upgrade one version at a time"};
  else
    verdict = handler_->judge(*this, theirs_);
  send(kFrameVerdict, encode(verdict));
  if (verdict.refusal != Refusal::kNone) {
    // Let the verdict reach them: they close, or the handshake timer does.
    close_when_flushed_ = true;
    flush();
    return;
  }
  if (!dialed_) {
    send_hello();
    flush();
    return;
  }
  flush();
  if (approved_) establish();
}

void Channel::on_verdict(std::string_view head) {
  Result<Verdict> verdict = decode_verdict(head);
  if (!verdict.is_ok()) return close(verdict.status());
  if (verdict->refusal != Refusal::kNone) {
    handler_->on_refused(*this, *verdict);
    if (!closed_) close(failed_precondition("refused by the peer: " + verdict->text));
    return;
  }
  approved_ = true;
  if (hello_seen_ && !close_when_flushed_) establish();
}

void Channel::establish() {
  if (established_) return;
  established_ = true;
  loop_.cancel_timer(handshake_timer_);
  handshake_timer_ = 0;
  handler_->on_established(*this);
}

}  // namespace fairlead::peer
