#include "server/net/grpc_call.h"

#include <algorithm>

#include "base/check.h"
#include "base/proto_message.h"
#include "base/text.h"
#include "server/net/gzip.h"
#include "server/net/h2_session.h"
#include "server/net/reactor.h"

namespace fairlead::net {

namespace {

constexpr size_t kHeaderOverheadBytes = 32;  // RFC 9113, 6.5.2
constexpr size_t kStatusMessageBytesMax = 64 * 1024;
constexpr size_t kPackOnLoopMax = 64 * 1024;  // a millisecond

// The usual header blocks, encoded with HPACK. The first bytes are ":status: 200" and the name "content-type" from the
// static table. Each literal follows its length.
using namespace std::string_view_literals;
constexpr std::string_view kHeadBlock = "\210\017\020\020application/grpc"sv;
constexpr std::string_view kOkTrailersBlock = "\000\013grpc-status\0010"sv;

constexpr std::string_view kCodes[] = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                       "9", "10", "11", "12", "13", "14", "15", "16"};
std::string_view code_text(Code code) { return kCodes[static_cast<size_t>(code)]; }

bool is_grpc_content_type(std::string_view type) {
  constexpr std::string_view kBase = "application/grpc";
  if (!type.starts_with(kBase)) return false;
  return type.size() == kBase.size() || type[kBase.size()] == '+' || type[kBase.size()] == ';';
}

}  // namespace

Status err_too_much_input() {
  return Status(Code::kResourceExhausted,
                "fairlead: the unfinished requests of this connection do not fit into memory; send fewer at a time");
}

CallObserver* GrpcCall::observer() const { return session_->connection().router().observer(); }

// --- life
// --------------------------------------------------------------------------------------------------------

void GrpcCall::attach(H2Session& session, uint32_t stream_id) {
  session_ = &session;
  begin_stream(stream_id);
  self_ = CallRef(this);
}

void GrpcCall::detach() {
  if (!done_) cancel(Status(Code::kCancelled, "context canceled"), false);
  h2::Output::remove(*this);
  session_->queued(-static_cast<ptrdiff_t>(out.bytes() + std::exchange(compressing_bytes_, 0)), unary());
  out.clear();
  size_t before = held_bytes();
  held_ = std::string();
  request_ = Bytes();
  reader_.reset();
  account_held(before);
  session_ = nullptr;
  CallRef last = std::move(self_);
}

// Back to the pool, as new. Containers keep their capacity while it is small.
void GrpcCall::release() {
  CHECK(!session_, "RPC destroyed while attached to its connection");
  CallPool* mine = pool;
  if (!block_.empty()) std::string().swap(block_);
  route_ = nullptr;
  status_ = Status();
  error_metadata_.clear();
  drain_mark_ = kDrainMarkDefaultBytes;
  header_bytes_ = 0;
  began_ = -1;
  DeadlineEntry::deadline = 0;
  done_ = finished_ = head_sent_ = paused_ = delivering_ = half_closed_ = false;
  half_close_reported_ = have_request_ = is_post_ = is_grpc_ = bad_timeout_ = drain_callback_pending_ = false;
  gzip_ = unknown_encoding_ = false;
  started_ = observed_ = ranked_large_ = false;
  note() = {};
  mine->give(this);
}

void GrpcCall::end(const Status& status) {
  done_ = true;
  if (!link()) {
    if (route_) ++route_->stats.handled[static_cast<size_t>(status.code())];
  } else if (relayed.relay) {
    relayed.relay->on_end(*this, status, !finished_);
  } else if (route_ && !started_) {
    link()->reactor->calls().on_refused(*route_, status.code());
  }
  if (std::exchange(observed_, false)) {
    observer()->on_end(*this, *route_, status, reply_);
    note().request = Bytes();
  }
  if (began_ >= 0) count_handling_time(route_->stats, session_->core().loop.now_precise() - began_);
  session_->core().deadlines.remove(*this);
  if (!relayed.relay) headers_.clear();
  // It may be running right now: it goes at the end of the turn.
  if (handler_) session_->core().graveyard.push_back(std::move(handler_));
}

void GrpcCall::end_relay() {
  relayed.relay = nullptr;
  headers_.clear();
}

void GrpcCall::cancel(const Status& reason, bool notify_client) {
  std::unique_ptr<CallHandler> handler = std::move(handler_);
  H2Session* session = session_;
  end(reason);
  if (handler) handler->on_cancel(*this, reason);
  if (handler) session->core().graveyard.push_back(std::move(handler));
  if (!notify_client || !session_) return;
  if (!head_sent_) {
    submit_trailers_only(reason, "200");
  } else {
    submit_reset(h2::Error::kCancel);
  }
  session->mark_dirty();
}

// --- request
// -----------------------------------------------------------------------------------------------------

std::string_view GrpcCall::path() const { return route_ && !done_ ? route_->path : headers_.find(":path"); }

std::string_view GrpcCall::metadata(std::string_view name) const { return headers_.find(name); }

std::string_view GrpcCall::peer_address() const {
  return session_ ? std::string_view(session_->connection().peer_address()) : std::string_view();
}

std::string_view GrpcCall::peer_common_name() const {
  return session_ ? std::string_view(session_->connection().peer_common_name()) : std::string_view();
}

std::string GrpcCall::local_address() const {
  return session_ ? session_->connection().local_address() : std::string();
}

void GrpcCall::set_handler(std::unique_ptr<CallHandler> handler) {
  if (!done_) handler_ = std::move(handler);
}

void GrpcCall::on_header(std::string_view name, std::string_view value) {
  size_t limit = session_->core().options.header_bytes_max;
  header_bytes_ += static_cast<uint32_t>(name.size() + value.size() + kHeaderOverheadBytes);
  if (header_bytes_ > limit) {
    // Answered in start(); who goes on and on is not waited for.
    if (header_bytes_ > limit * 4) session_->go_away(h2::Error::kEnhanceYourCalm, "headers too large");
    return;
  }
  if (name == ":path") {
    headers_.add(name, value);  // twice: the first one counts
  } else if (name == ":method") {
    is_post_ = value == "POST";
    if (may_be_plain_http()) headers_.add(name, value);
  } else if (name == ":authority" && may_be_plain_http()) {
    headers_.add(name, value);
  } else if (name == "content-type" && is_grpc_content_type(value)) {
    is_grpc_ = true;
  } else if (name == "grpc-timeout") {
    auto timeout = parse_grpc_timeout(value);
    bad_timeout_ = !timeout;
    if (timeout) DeadlineEntry::deadline = session_->core().loop.now() + std::max<io::Nanos>(*timeout, 1);
  } else if (!name.empty() && name[0] != ':' && name != "te") {
    headers_.add(name, value);
  }
}

bool GrpcCall::may_be_plain_http() const {
  return session_->connection().secure() && session_->connection().router().http();
}

// Refuses what is no call of ours; the order and the words are grpc-go's.
bool GrpcCall::check_request() {
  Core& core = session_->core();
  if (header_bytes_ > core.options.header_bytes_max) {
    finish(Status(Code::kResourceExhausted, "request headers are larger than the limit of " +
                                                std::to_string(core.options.header_bytes_max) + " bytes"));
    return false;
  }
  if (!is_grpc_) {
    refuse_http("415", Status(Code::kInvalidArgument,
                              "invalid gRPC request content-type \"" + std::string(metadata("content-type")) + "\""));
    return false;
  }
  if (!is_post_) {
    refuse_http("405", Status(Code::kInternal, "gRPC requests must use POST"));
    return false;
  }
  if (bad_timeout_) {
    finish(Status(Code::kInternal, "malformed grpc-timeout"));
    return false;
  }
  Router& router = session_->connection().router();
  route_ = router.find(path());
  if (!route_) {
    finish(Status(Code::kUnimplemented, router.unknown_text(path())));
    return false;
  }
  std::string_view encoding = metadata("grpc-encoding");
  gzip_ = encoding == kGzip;
  reader_.allow_compressed(gzip_);
  if (!encoding.empty() && encoding != "identity" && !gzip_) {
    unknown_encoding_ = true;
    finish(Status(Code::kUnimplemented,
                  "grpc: Decompressor is not installed for grpc-encoding \"" + std::string(encoding) + "\""));
    return false;
  }
  return true;
}

void count_handling_time(MethodStats& stats, io::Nanos duration) {
  double seconds = static_cast<double>(duration) / 1e9;
  auto bucket = std::lower_bound(kHandlingBucketsSeconds.begin(), kHandlingBucketsSeconds.end(), seconds);
  ++stats.handling_buckets[static_cast<size_t>(bucket - kHandlingBucketsSeconds.begin())];
  stats.handling_seconds_sum += seconds;
}

void GrpcCall::start() {
  Core& core = session_->core();
  if (!check_request()) return;
  started_ = true;
  if (DeadlineEntry::deadline != 0) core.deadlines.add(*this);
  if (link()) return link()->reactor->calls().on_start(*this, *link(), *route_);
  ++route_->stats.started;
  if (core.options.measure_handling) began_ = core.loop.now_precise();
  if (CallObserver* watching = observer()) {
    observed_ = true;
    watching->on_start(*this, *route_);
  }
  if (route_->kind == MethodKind::kUnary) return;
  CallRef keep(this);
  if (const Router::Guard& guard = session_->connection().router().guard()) {
    if (Status s = guard(*this, *route_, nullptr); !s.is_ok()) return finish(s);
  }
  std::unique_ptr<CallHandler> handler = route_->stream(*this);
  CHECK(handler || done_, "a streaming method must return a handler or finish the call");
  if (done_) {
    if (handler) core.graveyard.push_back(std::move(handler));
  } else {
    handler_ = std::move(handler);
  }
}

void GrpcCall::account_held(size_t before) {
  session_->held(static_cast<ptrdiff_t>(held_bytes()) - static_cast<ptrdiff_t>(before));
}

void GrpcCall::on_data(std::string_view bytes, bool last_frame) {
  if (done_) return;  // the stream is about to be reset; what still comes is not read
  size_t before = held_bytes();
  CallRef keep(this);
  if (paused_ || delivering_ || !held_.empty()) {
    held_.append(bytes);
  } else {
    deliver(bytes);
    if (session_ && !last_frame)
      consume(bytes.size() - held_.size(), reader_.between_messages() ? 0 : reader_.announced_bytes());
  }
  if (!session_) return;
  account_held(before);
  if (!done_ && session_->over_held()) finish(err_too_much_input());
}

void GrpcCall::deliver(std::string_view bytes) {
  size_t size_max = session_->core().options.message_bytes_max;
  delivering_ = true;
  while (!bytes.empty() && !paused_ && !done_) {
    Bytes message;
    switch (reader_.next(bytes, size_max, message)) {
      case MessageReader::Step::kNeedMore:
        break;
      case MessageReader::Step::kMessage:
        if (reader_.compressed() && !link()) {
          Result<Bytes> plain = gunzip(message.view(), size_max);
          if (!plain.is_ok()) {
            finish(plain.status());
            break;
          }
          message = *std::move(plain);
        }
        take_message(std::move(message));
        break;
      case MessageReader::Step::kTooLarge:
        finish(Status(Code::kResourceExhausted, "grpc: received message larger than max (" +
                                                    std::to_string(reader_.announced_bytes()) + " vs. " +
                                                    std::to_string(size_max) + ")"));
        break;
      case MessageReader::Step::kCompressed:
        finish(Status(Code::kInternal, "grpc: compressed flag set with identity or empty encoding"));
        break;
    }
  }
  delivering_ = false;
  if (!done_ && !bytes.empty()) held_.assign(bytes);
}

void GrpcCall::take_message(Bytes message) {
  if (!link()) ++route_->stats.messages_received;
  if (route_->kind != MethodKind::kUnary) {
    have_request_ = true;
    if (relayed.relay) return relayed.relay->on_message(*this, message, reader_.compressed());
    if (observed_) observer()->on_request(*this, *route_, message);
    if (handler_) handler_->on_message(*this, std::move(message));
  } else if (have_request_) {
    finish(Status(Code::kInternal, "a unary RPC accepts only one request message"));
  } else {
    have_request_ = true;
    request_ = std::move(message);
  }
}

void GrpcCall::pause_input(bool paused) {
  paused_ = paused;
  if (paused || delivering_ || done_ || !session_) return;
  CallRef keep(this);
  size_t before = held_bytes();
  size_t had = held_.size();
  std::string held = std::exchange(held_, {});
  deliver(held);
  if (!session_) return;
  if (had > held_.size() && !half_closed_) {
    consume(had - held_.size());
    session_->mark_dirty();
  }
  account_held(before);
  if (half_closed_) on_end_of_input();
}

void GrpcCall::on_end_of_input() {
  half_closed_ = true;
  if (done_ || half_close_reported_ || !held_.empty()) return;
  half_close_reported_ = true;
  if (!reader_.between_messages()) {
    finish(Status(Code::kInternal, "the client ended the stream in the middle of a message"));
  } else if (!have_request_ && route_->kind == MethodKind::kServerStream) {
    finish(Status(Code::kInternal, "missing request message in a server-streaming RPC"));
  } else if (route_->kind != MethodKind::kUnary) {
    CallRef keep(this);
    if (relayed.relay) relayed.relay->on_half_close(*this);
    if (handler_) handler_->on_half_close(*this);
  } else if (!have_request_) {
    finish(Status(Code::kInternal, "missing request message in a unary RPC"));
  } else if (session_->over_queue(*this)) {
    session_->wait_for_room(*this);
  } else {
    dispatch();
  }
}

void GrpcCall::dispatch() {
  size_t before = held_bytes();
  Bytes request = std::exchange(request_, Bytes());
  account_held(before);
  if (relayed.relay) return relayed.relay->on_message(*this, request, reader_.compressed());
  if (observed_) observer()->on_request(*this, *route_, request);
  if (const Router::Guard& guard = session_->connection().router().guard()) {
    if (Status s = guard(*this, *route_, &request); !s.is_ok()) return finish(s);
  }
  route_->unary(CallRef(this), std::move(request));
}

void GrpcCall::requeue(const Bytes& request) {
  if (done_) return;
  request_ = request;
  session_->held(static_cast<ptrdiff_t>(request.size()));
  session_->mark_dirty();
  session_->over_queue(*this) ? session_->wait_for_room(*this) : dispatch();
}

// --- answer
// ------------------------------------------------------------------------------------------------------

void GrpcCall::push(std::span<const Bytes> parts) {
  size_t before = out.bytes();
  size_t size = 0;
  for (const Bytes& part : parts) size += part.size();
  // What is large in a stream goes as it is: the messages behind it would have to wait for a worker.
  if (gzip_ && size > 0 && (size <= kPackOnLoopMax || unary())) {
    Bytes as_gzip = gzip(parts);
    out.push({&as_gzip, 1}, true);
  } else {
    out.push(parts);
  }
  rank();
  if (unary()) session_->on_unary_reply(*this, out.bytes());
  session_->queued(static_cast<ptrdiff_t>(out.bytes() - before), unary());
  if (!link()) ++route_->stats.messages_sent;
}

void GrpcCall::send_message(std::span<const Bytes> parts) {
  if (done()) return;
  if (observed_ && note().trace != 0) observer()->on_sent(*this, *route_);
  push(parts);
  start_sending();
}

void GrpcCall::send_framed_messages(const Bytes& messages, size_t count) {
  if (done()) return;
  out.push_raw(messages);
  rank();
  session_->queued(static_cast<ptrdiff_t>(messages.size()), unary());
  route_->stats.messages_sent += count;
  start_sending();
}

void GrpcCall::start_sending() {
  if (!head_sent_) {
    submit_head();
  } else {
    resume();
  }
  session_->mark_dirty();
}

void GrpcCall::reply(std::span<const Bytes> parts) {
  if (done()) return;
  if (gzip_ && session_->core().packing) {
    size_t size = 0;
    for (const Bytes& part : parts) size += part.size();
    if (size > kPackOnLoopMax) return compress_reply(parts, size);
  }
  push(parts);
  reply_ = parts;
  finish(Status());
  reply_ = {};
}

// Packing megabytes takes longer than the loop may. Meanwhile the call is over for its handler, and its client may
// still give it up.
void GrpcCall::compress_reply(std::span<const Bytes> parts, size_t size) {
  compressing_bytes_ = size;
  session_->queued(static_cast<ptrdiff_t>(size), unary());
  if (handler_) session_->core().graveyard.push_back(std::move(handler_));
  struct Job {
    std::vector<Bytes> parts;
    Bytes as_gzip;
  };
  auto job = std::make_shared<Job>(Job{{parts.begin(), parts.end()}, {}});
  session_->core().packing->run(
      false, [job] { job->as_gzip = gzip(job->parts); },
      [call = CallRef(this), job] { static_cast<GrpcCall&>(*call).on_compressed(job->parts, job->as_gzip); });
}

void GrpcCall::on_compressed(const std::vector<Bytes>& parts, const Bytes& as_gzip) {
  if (!session_) return;
  session_->queued(-static_cast<ptrdiff_t>(std::exchange(compressing_bytes_, 0)), unary());
  if (done_) return;
  size_t before = out.bytes();
  out.push({&as_gzip, 1}, true);
  rank();
  if (unary()) session_->on_unary_reply(*this, out.bytes());
  session_->queued(static_cast<ptrdiff_t>(out.bytes() - before), unary());
  if (!link()) ++route_->stats.messages_sent;
  reply_ = parts;
  finish(Status());
  reply_ = {};
}

void GrpcCall::finish(const Status& status) {
  if (done()) return;
  finished_ = true;
  status_ = status;
  end(status);
  if (head_sent_) {
    resume();
  } else if (!out.empty()) {
    submit_head();
  } else {
    submit_trailers_only(status, "200");
  }
  session_->mark_dirty();
}

void GrpcCall::set_error_metadata(std::string name, std::string value) {
  error_metadata_.clear();
  put_proto_bytes(error_metadata_, 1, name);
  put_proto_bytes(error_metadata_, 2, value);
}

// A message can quote the request, which may have megabytes. Shorter messages stay whole, as on etcd.
static std::string_view short_message(const Status& status) {
  const std::string_view text = status.message();
  size_t size = kStatusMessageBytesMax;
  while (size > 0 && size < text.size() && (text[size] & 0xC0) == 0x80) --size;  // inside a UTF-8 sequence
  return text.substr(0, size);
}

// Returns a google.rpc.Status with the reason as an ErrorInfo, in base64. Returns "" for a status without a reason.
static std::string encode_details(const Status& status, std::string_view metadata) {
  if (status.reason().empty()) return "";
  std::string info, any, details;
  put_proto_bytes(info, 1, status.reason());
  put_proto_bytes(info, 2, "fairlead");
  put_proto_bytes(info, 3, metadata);
  put_proto_bytes(any, 1, "type.googleapis.com/google.rpc.ErrorInfo");
  put_proto_bytes(any, 2, info);
  put_proto_number(details, 1, static_cast<uint64_t>(status.code()));
  put_proto_bytes(details, 2, short_message(status));
  put_proto_bytes(details, 3, any);
  return base64(details);
}

void GrpcCall::submit_head() {
  session_->on_data_sent();
  if (!gzip_) return submit_response(kHeadBlock, false);
  block_ = kHeadBlock;
  h2::append_field(block_, "grpc-encoding", kGzip);
  submit_response(block_, false);
}

void GrpcCall::submit_trailers_only(const Status& status, const char* http_status) {
  session_->on_data_sent();
  h2::append_field(block_, ":status", http_status);
  h2::append_field(block_, "content-type", "application/grpc");
  append_status(status);
  if (unknown_encoding_) h2::append_field(block_, "grpc-accept-encoding", kGzip);
  submit_response(block_, true);
}

void GrpcCall::append_status(const Status& status) {
  h2::append_field(block_, "grpc-status", code_text(status.code()));
  const std::string_view message = short_message(status);
  if (!message.empty()) h2::append_field(block_, "grpc-message", percent_encode_message(message));
  if (const std::string details = encode_details(status, error_metadata_); !details.empty())
    h2::append_field(block_, "grpc-status-details-bin", details);
}

// Not a gRPC client, or hardly.
void GrpcCall::refuse_http(const char* http_status, const Status& status) {
  finished_ = true;
  end(status);
  submit_trailers_only(status, http_status);
  session_->mark_dirty();
}

std::string_view GrpcCall::trailers() {
  if (status_.is_ok()) return kOkTrailersBlock;
  block_.clear();
  append_status(status_);
  return block_;
}

void GrpcCall::on_sent(size_t bytes) {
  session_->queued(-static_cast<ptrdiff_t>(bytes), unary());
  session_->on_data_sent();
  if (relayed.relay) return relayed.relay->on_sent(*this);
  size_t now = out.bytes();
  if (handler_ && !drain_callback_pending_ && now <= drain_mark_ && now + bytes > drain_mark_) {
    drain_callback_pending_ = true;
    session_->add_drained(*this);
  }
}

void GrpcCall::drained() {
  drain_callback_pending_ = false;
  if (handler_ && !done_ && out.bytes() <= drain_mark_) handler_->on_drained(*this);
}

}  // namespace fairlead::net
