// One gRPC call on an HTTP/2 stream, from its headers to its trailers. Internal to server/net.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/net/call.h"
#include "server/net/call_relay.h"
#include "server/net/deadlines.h"
#include "server/net/grpc_wire.h"
#include "server/net/h2_stream.h"

namespace fairlead::net {

Status err_too_much_input();  // ServerOptions::connection_partial_bytes_max is exceeded
void count_handling_time(MethodStats& stats, io::Nanos duration);
inline bool may_have_long_reply(const Router::Route& route, const Bytes& request, bool compressed) {
  return compressed ? route.may_be_long != never_long : !route.may_be_long || route.may_be_long(request);
}

// States: open -> done (finished or cancelled) -> detached (stream closed). The session, which is the HTTP/2
// connection, holds one reference until the call is detached.
class GrpcCall final : public ServerCall, public DeadlineEntry, public H2Stream {
 public:
  GrpcCall() : H2Stream(Kind::kCall) {}

  // --- ServerCall
  std::string_view path() const override;
  std::string_view metadata(std::string_view name) const override;
  std::string_view peer_address() const override;
  std::string_view peer_common_name() const override;
  std::string local_address() const override;
  io::Nanos deadline() const override { return DeadlineEntry::deadline; }
  void send_message(std::span<const Bytes> parts) override;
  bool takes_framed_messages() override { return !gzip_ && note().trace == 0 && session_ && !link(); }
  void send_framed_messages(const Bytes& messages, size_t count) override;
  void finish(const Status& status) override;
  void set_error_metadata(std::string name, std::string value) override;
  void reply(std::span<const Bytes> parts) override;
  size_t queued_bytes() const override { return out.bytes(); }
  void set_drain_mark(size_t bytes) override { drain_mark_ = bytes; }
  void pause_input(bool paused) override;
  void set_handler(std::unique_ptr<CallHandler> handler) override;
  CallHandler* handler() const override { return handler_.get(); }
  bool done() const override { return done_ || compressing_bytes_ > 0; }

  // --- for the session
  void attach(H2Session& session, uint32_t stream_id);
  void detach();  // called when the stream is closed
  void on_header(std::string_view name, std::string_view value);
  // Once the headers are complete, either an H2HttpRequest takes over the stream or the gRPC call starts.
  bool is_plain_http() const {
    return !is_grpc_ && header_bytes_ <= session_->core().options.header_bytes_max && may_be_plain_http();
  }
  void start();
  void on_data(std::string_view bytes, bool last_frame);
  void on_end_of_input();
  void dispatch();  // runs a unary call once its request is complete
  void cancel(const Status& reason, bool notify_client);
  void drained();  // notifies the handler that the send queue has shrunk to drain_mark_ bytes
  size_t held_bytes() const { return reader_.held_bytes() + held_.size() + request_.size(); }
  // The session bounds the queued responses of unary calls. Stream handlers do their own flow control.
  bool unary() const { return route_ && route_->kind == MethodKind::kUnary; }
  bool is_duplex() const { return route_ && route_->kind == MethodKind::kBidi && !done(); }
  bool is_endless() const { return route_ && route_->is_endless; }
  // Returns whether the response may be large.
  bool may_be_long() const { return may_have_long_reply(*route_, request_, relayed.relay && reader_.compressed()); }

  // --- for the relay, on an I/O thread
  void requeue(const Bytes& request);  // undoes dispatch(), because the connection's send queue was full
  void end_relay();

  RelayState relayed;
  CallPool* pool = nullptr;

 private:
  void release() override;                  // resets the call and returns it to `pool`
  void push(std::span<const Bytes> parts);  // queues one response message
  void compress_reply(std::span<const Bytes> parts, size_t size);
  void on_compressed(const std::vector<Bytes>& parts, const Bytes& as_gzip);
  void start_sending();
  void submit_head();
  void submit_trailers_only(const Status& status, const char* http_status);
  void append_status(const Status& status);  // to block_
  std::string_view trailers() override;
  void on_sent(size_t bytes) override;
  void refuse_http(const char* http_status, const Status& status);
  void deliver(std::string_view bytes);  // splits input into messages for take_message()
  void take_message(Bytes message);      // passes it to the stream handler, or stores a unary request
  void account_held(size_t before);      // reports the change in held_bytes(), the buffered input, to the session
  bool check_request();                  // fails the call and returns false if its headers or method are invalid
  bool may_be_plain_http() const;
  void end(const Status& status);  // updates the metrics and frees the call's resources
  CallObserver* observer() const;
  // On an I/O thread, the relay runs the method and counts it in MethodStats.
  Link* link() const { return session_->connection().link(); }

  CallRef self_;  // the session's reference
  Router::Route* route_ = nullptr;
  std::unique_ptr<CallHandler> handler_;
  MessageReader reader_;
  std::string held_;  // input received while paused
  Bytes request_;     // buffers a unary request until the client half-closes
  Status status_;
  std::string error_metadata_;    // an encoded entry of ErrorInfo.metadata
  std::span<const Bytes> reply_;  // the unary response, set only while the CallObserver is notified
  size_t drain_mark_ = kDrainMarkDefaultBytes;
  uint32_t header_bytes_ = 0;
  io::Nanos began_ = -1;  // set only if handling time is measured
  bool started_ = false, done_ = false;
  bool paused_ = false, delivering_ = false, half_close_reported_ = false, have_request_ = false;
  bool is_post_ = false, is_grpc_ = false, bad_timeout_ = false, drain_callback_pending_ = false;
  bool observed_ = false;          // the router's CallObserver is notified about this call
  bool gzip_ = false;              // the request is compressed, so the response is too
  bool unknown_encoding_ = false;  // the request's grpc-encoding is unsupported
  size_t compressing_bytes_ = 0;   // size of the response that a worker is compressing
};

}  // namespace fairlead::net
