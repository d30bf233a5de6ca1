#include "server/net/h2_session.h"

#include <algorithm>

#include "base/check.h"
#include "server/net/grpc_call.h"
#include "server/net/h2_page.h"
#include "server/net/reactor.h"

namespace fairlead::net {

namespace {

constexpr int kPingStrikesMax = 2;                                   // as grpc-go
constexpr io::Nanos kPingIntervalWithoutCalls = 7200 * io::kSecond;  // as grpc-go
constexpr std::string_view kOurPing = "fairlead";
constexpr std::string_view kDrainPing = "draining";
// grpc-go sends this ping whenever it receives data and the previous one has been acknowledged. It enlarges its windows
// if two thirds of a window, at least 43 KB, arrive in between. Below kBandwidthSampleMin the acknowledgement therefore
// waits for the next sweep, which saves both sides two system calls and a wakeup for most small responses.
constexpr std::string_view kBandwidthPing = "\x02\x04\x10\x10\x09\x0e\x07\x07";
constexpr size_t kBandwidthSampleMin = 32 << 10;
constexpr uint64_t kPromptBandwidthPings = 10;  // grpc-go averages these round trips, and forgets later ones quickly.

// Runs the action on the stream as what it is.
template <typename Action>
void visit(H2Stream& stream, Action action) {
  if (stream.is_http_request()) [[unlikely]]
    return action(static_cast<H2HttpRequest&>(stream));
  action(static_cast<GrpcCall&>(stream));
}

}  // namespace

H2Session::H2Session(Core& core, Connection& connection)
    : core_(core), connection_(connection), last_taken_(core.loop.now()) {
  const ServerOptions& o = core_.options;
  const std::string settings =
      encode_setting(h2::Setting::kMaxConcurrentStreams, o.concurrent_streams_max) +
      encode_setting(h2::Setting::kInitialWindowSize, o.stream_window_bytes) +
      encode_setting(h2::Setting::kMaxHeaderListSize, static_cast<uint32_t>(o.header_bytes_max)) +
      encode_setting(h2::Setting::kNoRfc7540Priorities, 1);
  output_.send_control(h2::Type::kSettings, 0, 0, settings);
  if (o.connection_window_bytes > h2::kDefaultWindow)
    output_.send_control(h2::Type::kWindowUpdate, 0, 0, h2::encode_u32(o.connection_window_bytes - h2::kDefaultWindow));
}

H2Session::~H2Session() { lost(unavailable("server stopped")); }

Status H2Session::on_bytes(std::string_view bytes) {
  for (h2::Frame frame; !closing_ && reader_.next(bytes, frame);) on_frame(frame);
  if (closing_ || reader_.error() == h2::Error::kNone) return Status();
  if (reader_.error() == h2::Error::kEnhanceYourCalm) ++core_.stats.goaways_calm;
  go_away(reader_.error(), "invalid frame");
  return Status();
}

// A handler may close the connection, and with it every stream. So a stream is not used again once closing_ is set.
void H2Session::on_frame(const h2::Frame& frame) {
  if (!allow_control_frame(frame) || output_.control_bytes() > kControlBytesMax) {
    ++core_.stats.goaways_calm;
    return go_away(h2::Error::kEnhanceYourCalm, "too_many_resets_or_control_frames");
  }
  switch (frame.type) {
    case h2::Type::kHeaders:
      return on_headers(frame);
    case h2::Type::kData:
      return on_data(frame);
    case h2::Type::kSettings:
      return on_settings(frame);
    case h2::Type::kWindowUpdate:
      return on_window_update(frame);
    case h2::Type::kPing:
      return on_ping(frame);
    case h2::Type::kReset:
      // gRPC's C core also resets streams that it has not opened. The RFC forbids that, but etcd ignores it.
      if (H2Stream* stream = streams_.find(frame.stream)) close_stream(*stream);
      return;
    case h2::Type::kGoAway:
      goaway_received_ = true;
      return;
    default:
      return;
  }
}

// Frames for a closed stream are ignored, because the client may have sent them before it saw the end. The semantics of
// HTTP are not checked here: Go clients of etcd 3.4 send an :authority such as "passthrough:///http://host".
void H2Session::on_headers(const h2::Frame& frame) {
  GrpcCall* call = frame.stream > highest_stream_id_ ? open_call(frame.stream) : nullptr;
  const bool is_valid = decoder_.decode(frame.payload, [&](std::string_view name, std::string_view value) {
    if (core_.options.trace_header) core_.options.trace_header(name, value);
    if (call) call->on_header(name, value);
  });
  if (!is_valid) return go_away(h2::Error::kCompression, "invalid header block");
  if (closing_) return;
  H2Stream* stream = call ? &start_request(*call) : streams_.find(frame.stream);
  if (!stream || closing_) return;
  if (stream->half_closed()) return go_away(h2::Error::kStreamClosed, "HEADERS after the end of a stream");
  if (frame.flags & h2::kEndStream) end_input(*stream);
}

void H2Session::on_data(const h2::Frame& frame) {
  const ServerOptions& o = core_.options;
  if (frame.stream > highest_stream_id_) return go_away(h2::Error::kProtocol, "DATA on an idle stream");
  if (received_bytes_ += frame.length; received_bytes_ >= o.connection_window_bytes / 2)
    output_.send_control(h2::Type::kWindowUpdate, 0, 0, h2::encode_u32(std::exchange(received_bytes_, 0)));
  H2Stream* stream = streams_.find(frame.stream);
  if (!stream) return;
  if (stream->half_closed()) return go_away(h2::Error::kStreamClosed, "DATA after the end of a stream");
  // The client may use the default window until it has received the settings.
  if ((stream->input.received_bytes += frame.length) > std::max(o.stream_window_bytes, h2::kDefaultWindow))
    return go_away(h2::Error::kFlowControl, "DATA exceeds the window of its stream");
  if (frame.length > frame.payload.size()) return_window(frame.stream, frame.length - frame.payload.size());
  const bool is_last = frame.flags & h2::kEndStream;
  if (!frame.payload.empty()) visit(*stream, [&](auto& it) { it.on_data(frame.payload, is_last); });
  if (is_last && !closing_) end_input(*stream);
}

void H2Session::end_input(H2Stream& stream) {
  if (stream.has_sent_end()) return close_stream(stream);
  const uint32_t stream_id = stream.stream_id();
  visit(stream, [](auto& it) { it.on_end_of_input(); });
  input_.on_input_ended(stream_id);
}

void H2Session::return_window(uint32_t stream_id, size_t bytes) {
  H2Stream* stream = streams_.find(stream_id);
  if (!stream || (stream->input.consumed_bytes += bytes) < core_.options.stream_window_bytes / 2) return;
  const auto increment = static_cast<uint32_t>(std::exchange(stream->input.consumed_bytes, 0));
  stream->input.received_bytes -= increment;
  output_.send_control(h2::Type::kWindowUpdate, 0, stream_id, h2::encode_u32(increment));
}

void H2Session::on_settings(const h2::Frame& frame) {
  if (frame.flags & h2::kAck) return;
  const uint32_t window_before = output_.initial_window();
  for (size_t at = 0; at < frame.payload.size(); at += h2::kSettingBytes) {
    const auto setting = static_cast<h2::Setting>(h2::load_u32(&frame.payload[at]) >> 16);
    const uint32_t value = h2::load_u32(&frame.payload[at + 2]);
    if ((setting == h2::Setting::kEnablePush && value > 1) ||
        (setting == h2::Setting::kMaxFrameSize && (value < h2::kPayloadBytesMax || value >= 1 << 24)))
      return go_away(h2::Error::kProtocol, "invalid setting");
    if (setting == h2::Setting::kHeaderTableSize) output_.set_header_table_size(value);
    if (setting != h2::Setting::kInitialWindowSize) continue;
    if (value > h2::kWindowMax) return go_away(h2::Error::kFlowControl, "window too large");
    output_.set_initial_window(value);
  }
  const auto resume = [this](H2Stream& stream) { return output_.add_window(stream, 0); };
  if (output_.initial_window() > window_before && !streams_.all_of(resume))
    return go_away(h2::Error::kFlowControl, "window too large");
  output_.send_control(h2::Type::kSettings, h2::kAck, 0, {});
}

void H2Session::on_window_update(const h2::Frame& frame) {
  if (frame.stream > highest_stream_id_) return go_away(h2::Error::kProtocol, "WINDOW_UPDATE on an idle stream");
  H2Stream* stream = frame.stream == 0 ? nullptr : streams_.find(frame.stream);
  if (frame.stream != 0 && !stream) return;
  const uint32_t increment = h2::load_u32(frame.payload.data()) & h2::kWindowMax;
  if (increment == 0) return go_away(h2::Error::kProtocol, "WINDOW_UPDATE of 0 bytes");
  if (!(stream ? output_.add_window(*stream, increment) : output_.add_window(increment)))
    go_away(h2::Error::kFlowControl, "window too large");
}

bool H2Session::fill(OutQueue& out) {
  if (goaway_sent_) return false;
  if (bandwidth_sample_ + queued_ >= kBandwidthSampleMin) acknowledge_bandwidth_ping();
  const size_t data_bytes = output_.fill(out, kFillBytes);
  bandwidth_sample_ += data_bytes;
  if (data_bytes > 0) last_taken_ = core_.loop.now();
  goaway_sent_ = closing_;
  return out.size() >= kFillBytes;
}

// One more than the client may have open. Who goes on is not answered for ever.
void H2Session::refuse_stream(uint32_t stream_id) {
  const ServerOptions& o = core_.options;
  if (!control_frames_.allow(core_.loop.now(), o.control_frames_per_second_max, o.control_frames_burst_max)) {
    ++core_.stats.goaways_calm;
    return go_away(h2::Error::kEnhanceYourCalm, "too_many_refused_streams");
  }
  const auto error = static_cast<uint32_t>(h2::Error::kRefusedStream);
  output_.send_control(h2::Type::kReset, 0, stream_id, h2::encode_u32(error));
}

void H2Session::after_flush() {
  header_bytes_ -= std::exchange(closed_header_bytes_, 0);
  if (Link* link = connection_.link()) link->set_queued_bytes(queued_unary_);
  if (!waiting_.empty() && queued_unary_ < core_.options.connection_queue_bytes_max) run_waiting();
  if (drained_.empty()) return;
  std::vector<CallRef> drained = std::exchange(drained_, {});
  for (CallRef& call : drained) static_cast<GrpcCall&>(*call).drained();
}

void H2Session::run_waiting() {
  std::vector<Waiting> waiting = std::exchange(waiting_, {});
  for (Waiting& one : waiting) {
    auto run = [&](auto& stream) {
      if (stream.done()) return;
      if (over_queue(stream)) return waiting_.push_back(std::move(one));
      stream.dispatch();
    };
    one.page ? run(*one.page) : run(static_cast<GrpcCall&>(*one.call));
  }
}

bool H2Session::finished() const {
  if (closing_) return goaway_sent_;
  return (final_goaway_ || goaway_received_) && streams_.size() == 0 && output_.control_bytes() == 0;
}

bool H2Session::stalled(io::Nanos now) const {
  return (queued_unary_ > 0 || !waiting_.empty()) && now - last_taken_ >= core_.options.write_stall_timeout;
}

bool H2Session::busy() const {
  return !streams_.all_of([](H2Stream& stream) {
    bool is_over = false;
    visit(stream, [&](const auto& it) { is_over = it.is_endless() && it.done(); });
    return is_over;
  });
}

bool H2Session::is_only_endless() const {
  return streams_.size() > 0 && streams_.all_of([](H2Stream& stream) {
    bool is_endless = false;
    visit(stream, [&](const auto& it) { is_endless = it.is_endless(); });
    return is_endless;
  });
}

bool H2Session::may_pause() const {
  return streams_.size() > 0 && waiting_.empty() && streams_.all_of([](H2Stream& stream) {
    bool is_duplex = false;
    visit(stream, [&](const auto& it) { is_duplex = it.is_duplex(); });
    return is_duplex;
  });
}

Status H2Session::sweep(io::Nanos now) {
  const ServerOptions& o = core_.options;
  if (draining_) submit_final_goaway();  // the client did not answer our ping within a sweep
  if (owes_bandwidth_ack_) {
    acknowledge_bandwidth_ping();
    mark_dirty();
  }
  if (ping_sent_ != 0) {
    if (connection_.last_read() > ping_sent_) {
      ping_sent_ = 0;
    } else if (now - ping_sent_ >= o.ping_timeout) {
      return unavailable("keepalive ping timed out");
    }
  } else if (o.ping_interval > 0 && now - connection_.last_read() >= o.ping_interval) {
    ping_sent_ = now;
    submit_ping(false);
  }
  return Status();
}

io::Nanos H2Session::quiet_until() const {
  if (closing_ || draining_ || ping_sent_ != 0 || owes_bandwidth_ack_ || queued_ > 0 || !waiting_.empty()) return 0;
  io::Nanos interval = core_.options.ping_interval;
  return interval > 0 ? connection_.last_read() + interval : INT64_MAX;
}

void H2Session::submit_ping(bool for_drain) {
  output_.send_control(h2::Type::kPing, 0, 0, for_drain ? kDrainPing : kOurPing);
  mark_dirty();
}

void H2Session::acknowledge_bandwidth_ping() {
  if (!std::exchange(owes_bandwidth_ack_, false)) return;
  bandwidth_sample_ = 0;
  output_.send_control(h2::Type::kPing, h2::kAck, 0, kBandwidthPing);
}

void H2Session::submit_goaway(uint32_t last_stream_id, h2::Error error, std::string_view text) {
  std::string payload = h2::encode_u32(last_stream_id) + h2::encode_u32(static_cast<uint32_t>(error));
  output_.send_control(h2::Type::kGoAway, 0, 0, payload.append(text));
  mark_dirty();
}

void H2Session::submit_final_goaway() {
  if (!std::exchange(final_goaway_, true)) submit_goaway(accepted_stream_id_, h2::Error::kNone);
}

// In two steps, so that calls on their way here are not lost (RFC 9113, 6.8): first "no more,
// please", then, when the client has seen that, the number of the last stream that is served.
void H2Session::drain() {
  if (draining_ || closing_) return;
  draining_ = true;
  submit_goaway(h2::kStreamIdMax, h2::Error::kNone);
  submit_ping(true);
}

void H2Session::lost(const Status& reason) {
  closing_ = goaway_sent_ = true;
  waiting_.clear();
  while (streams_.size() > 0) {
    H2Stream& stream = *streams_.newest();
    if (!stream.is_http_request()) {  // a page's handler is given no reason
      auto& call = static_cast<GrpcCall&>(stream);
      if (!call.done()) call.cancel(reason, false);
    }
    close_stream(stream);
  }
  drained_.clear();
}

void H2Session::go_away(h2::Error error, std::string_view text) {
  if (std::exchange(closing_, true)) return;
  submit_goaway(accepted_stream_id_, error, text);
  ++core_.stats.connections_dropped;
}

bool H2Session::allow_control_frame(const h2::Frame& frame) {
  const ServerOptions& o = core_.options;
  switch (frame.type) {
    case h2::Type::kHeaders:
    case h2::Type::kWindowUpdate:  // no state, no answer
      return true;
    case h2::Type::kData:
      if (!frame.payload.empty() || (frame.flags & h2::kEndStream)) return true;
      break;
    case h2::Type::kReset: {  // Clients end their watches this way, and give up on calls that take too long.
      const H2Stream* stream = streams_.find(frame.stream);
      return stream == nullptr || stream->answered() || core_.loop.now() - stream->input.opened >= kRapidResetTime ||
             resets_.allow(core_.loop.now(), o.resets_per_second_max, o.resets_burst_max);
    }
    case h2::Type::kPing:  // gRPC clients ping after each response to estimate the bandwidth.
      if (std::exchange(may_measure_bandwidth_, false)) return true;
      break;
    default:
      break;
  }
  return control_frames_.allow(core_.loop.now(), o.control_frames_per_second_max, o.control_frames_burst_max);
}

// The rules of grpc-go's keepalive enforcement: a strike for a ping that comes too soon after the
// last one, forgiven by whatever we sent meanwhile; the third ends the connection.
void H2Session::on_ping(const h2::Frame& frame) {
  if (frame.flags & h2::kAck) {
    if (draining_ && frame.payload == kDrainPing) submit_final_goaway();
    return;
  }
  acknowledge_bandwidth_ping();
  owes_bandwidth_ack_ = frame.payload == kBandwidthPing && ++bandwidth_pings_ > kPromptBandwidthPings;
  if (!owes_bandwidth_ack_) output_.send_control(h2::Type::kPing, h2::kAck, 0, frame.payload);
  // Over TLS etcd serves gRPC through Go's HTTP server, which lets clients ping as they like.
  if (core_.options.ping_min_interval == 0 || connection_.secure()) return;
  io::Nanos now = core_.loop.now();
  io::Nanos since = now - last_ping_;
  bool first = last_ping_ == 0;
  last_ping_ = now;
  if (std::exchange(ping_strikes_reset_, false)) {
    ping_strikes_ = 0;
    return;
  }
  io::Nanos wanted = streams_.size() == 0 ? kPingIntervalWithoutCalls : core_.options.ping_min_interval;
  if (!first && since < wanted && ++ping_strikes_ > kPingStrikesMax) {
    ++core_.stats.goaways_too_many_pings;
    go_away(h2::Error::kEnhanceYourCalm, "too_many_pings");
  }
}

// Returns null if the stream is not served. After the final GOAWAY, the client knows that without a reset.
GrpcCall* H2Session::open_call(uint32_t stream_id) {
  const ServerOptions& o = core_.options;
  highest_stream_id_ = stream_id;
  if (final_goaway_) return nullptr;
  if (streams_.size() >= o.concurrent_streams_max || header_bytes_ > o.connection_partial_bytes_max / 4) {
    refuse_stream(stream_id);
    return nullptr;
  }
  accepted_stream_id_ = stream_id;
  GrpcCall* call = core_.pool->take();
  call->attach(*this, stream_id);
  add_stream(*call);
  return call;
}

// The headers are complete. Returns what serves the stream from now on.
H2Stream& H2Session::start_request(GrpcCall& call) {
  ++core_.stats.calls_total;
  H2Stream* stream = &call;
  if (call.is_plain_http()) {
    stream = &H2HttpRequest::attach(call);
    close_stream(call);
    add_stream(*stream);
  }
  stream->input.header_bytes = stream->headers().bytes();
  stream->input.opened = core_.loop.now();
  header_bytes_ += stream->input.header_bytes;
  if (!stream->is_http_request()) call.start();
  return *stream;
}

void H2Session::add_stream(H2Stream& stream) {
  streams_.add(stream.stream_id(), stream);
  ++core_.stats.calls_open;
}

void H2Session::close_stream(H2Stream& stream) {
  const uint32_t stream_id = stream.stream_id();
  if (!in_order_.empty()) end_in_order(stream);
  streams_.remove(stream_id);
  --core_.stats.calls_open;
  closed_header_bytes_ += std::exchange(stream.input, {}).header_bytes;
  visit(stream, [](auto& it) { it.detach(); });
  input_.on_input_ended(stream_id);
}

// Lists that take turns all end at once. Their client then decodes them together, and reads no event meanwhile.
void H2Session::send_in_order(H2Stream& stream) {
  if (!in_order_.empty()) output_.set_rank(stream, h2::Rank::kBehindOtherList);
  in_order_.push_back(&stream);
}

void H2Session::end_in_order(H2Stream& stream) {
  const bool was_first = in_order_.front() == &stream;
  std::erase(in_order_, &stream);
  if (was_first && !in_order_.empty()) output_.set_rank(*in_order_.front(), h2::Rank::kLarge);
}

void H2Session::queued(ptrdiff_t delta, bool unary) {
  queued_ += static_cast<size_t>(delta);
  core_.stats.queued_bytes += static_cast<uint64_t>(delta);
  if (!unary) return;
  if (queued_unary_ == 0) last_taken_ = core_.loop.now();
  queued_unary_ += static_cast<size_t>(delta);
  connection_.set_unread_bytes(queued_unary_);
}

std::unique_ptr<Session> make_h2_session(Core& core, Connection& connection) {
  return std::make_unique<H2Session>(core, connection);
}

}  // namespace fairlead::net
