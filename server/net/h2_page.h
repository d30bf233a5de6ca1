// Pages over HTTP/2: what is no gRPC call on a TLS connection goes to the port's HTTP handler, as with etcd, whose
// clients agree on h2 wherever they offer it (curl, browsers, scrapers). Without TLS HTTP/2 is gRPC's alone, also as
// with etcd. Inside of net.
//
// Bounds: the body (ServerOptions::http_body_bytes_max), what is unfinished on the connection (over_held()), and what
// waits there for its client to take it (over_queue(): then further pages wait as unary calls do).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/net/h2_stream.h"
#include "server/net/http.h"

namespace fairlead::net {

class H2Page final : public H2Stream {
 public:
  H2Page() : H2Stream(Kind::kPage) {}

  // A new page with the stream and the headers of `from`. It lives at least until detach().
  static H2Page& attach(H2Stream& from);
  void detach();  // the stream is closed
  void on_data(std::string_view bytes, bool last_frame);
  void on_end_of_input();
  void dispatch();  // once the request is complete
  ssize_t read_data(size_t length, uint32_t* flags);
  void on_sent(size_t bytes);
  bool done() const { return finished_ || !session_; }
  bool may_be_long() const { return true; }

 private:
  class Reply;

  std::string take_body();
  void discard(size_t bytes);
  void stop_discarding();
  void send_head(const HttpResponse& response, std::optional<size_t> size);
  void send_body(const Bytes& bytes);
  void send_body(std::shared_ptr<BodySource> source);
  void pull_body();
  size_t unread_bytes() const { return out.bytes() + (source_ ? source_->held_bytes() : 0); }
  void break_off();
  void finish();

  std::shared_ptr<H2Page> self_;  // the session's reference
  Reply* reply_ = nullptr;        // while the handler answers
  std::string body_;              // of the request
  size_t discarded_bytes_ = 0;
  std::shared_ptr<BodySource> source_;  // the rest of the response, behind `out`
  bool head_only_ = false;
};

}  // namespace fairlead::net
