// A non-gRPC request over HTTP/2, which is passed to the port's HTTP handler. Clients such as curl, browsers and
// scrapers negotiate h2 over TLS. As in etcd, plaintext HTTP/2 serves only gRPC. Internal to server/net.
//
// ServerOptions::http_body_bytes_max limits the body. H2Session limits the size of a connection's incomplete requests
// and unsent responses. While too many responses are unsent, further requests wait, as unary calls do.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/net/h2_stream.h"
#include "server/net/http.h"
#include "server/net/page_relay.h"

namespace fairlead::net {

class H2HttpRequest final : public H2Stream {
 public:
  H2HttpRequest() : H2Stream(Kind::kHttpRequest) {}

  // Creates a request that takes over the stream and headers of `from`. It lives at least until detach().
  static H2HttpRequest& attach(H2Stream& from);
  void detach();  // called when the stream is closed
  void on_data(std::string_view bytes, bool last_frame);
  void on_end_of_input();
  void dispatch();                 // runs the handler once the request is complete, or its body is open
  void requeue(std::string body);  // undoes dispatch(), because the connection's send queue was full
  bool done() const { return finished_ || !session_; }
  bool is_duplex() const;
  bool is_endless() const { return is_endless_; }
  bool may_be_long() const { return true; }  // whether the response may be large

 private:
  class Reply;

  void refill() override;
  void on_sent(size_t bytes) override;
  void stop_input() override;
  void open_body();
  void pass_to_handler(std::string_view bytes, bool is_last);
  void release(size_t bytes);
  std::string take_body();
  void discard(size_t bytes);  // drops request data that arrives after an early response
  void stop_discarding();      // resets the stream if the client is still sending
  void send_head(const HttpResponse& response, std::optional<size_t> size);
  void send_body(const Bytes& bytes);
  void send_body(std::shared_ptr<BodySource> source);
  void pull_body();  // moves the next piece of source_ to the send queue
  size_t unread_bytes() const { return out.bytes() + (source_ ? source_->held_bytes() : 0); }
  void abort_response();
  void finish();

  std::shared_ptr<H2HttpRequest> self_;  // keeps this object alive until detach()
  Reply* reply_ = nullptr;               // set while the handler is responding
  std::string body_;                     // the request body
  std::shared_ptr<PageRelay> relay_;     // on an I/O thread
  std::shared_ptr<OpenBody> open_body_;  // Its members belong to the event loop.
  size_t unreleased_bytes_ = 0;          // of open_body_
  size_t discarded_bytes_ = 0;
  std::shared_ptr<BodySource> source_;  // produces the part of the response that is not queued yet
  bool head_only_ = false;              // a HEAD request
  bool is_endless_ = false;
};

}  // namespace fairlead::net
