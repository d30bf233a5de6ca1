// HTTP/1.1 requests and replies on the shared port: health, version, metrics, the JSON gateway, the v2 API.
// A reply may come at any later time from the loop: a long poll holds no thread, only this object and its connection.
//
// Threads: the loop of the server.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "server/io/io.h"

namespace fairlead::net {

using HttpHeaders = std::vector<std::pair<std::string, std::string>>;

class WebSocket;

// The body of a request whose handler runs while the client is still sending. See Router::set_http().
struct OpenBody {
  // The handler sets this at once, and clears it when it has finished.
  std::function<void(std::string_view data, bool is_last)> on_data;
  // Data counts toward the limits on incomplete requests until the handler passes its size to this function.
  std::function<void(size_t bytes)> release;
};

struct HttpRequest {
  std::string method;   // "GET", "HEAD", "POST", "PUT", "DELETE", ...
  std::string path;     // percent-decoded, without the query
  std::string query;    // raw, behind the '?'
  std::string target;   // as sent
  HttpHeaders headers;  // names in lower case
  std::string body;
  std::shared_ptr<OpenBody> open_body;  // if set, it replaces `body`
  std::string peer_address;
  bool secure = false;           // came over TLS
  std::string peer_common_name;  // as ServerCall::peer_common_name
  bool has_certificate = false;  // The client has presented a verified certificate, with or without a name.

  std::string_view header(std::string_view lower_case_name) const;  // first value, empty if absent
  // Values of one query parameter, percent-decoded, in order.
  std::vector<std::string> query_values(std::string_view name) const;
};

// A body that is produced as the client reads it.
class BodySource {
 public:
  virtual ~BodySource() = default;
  virtual Bytes next() = 0;               // empty: the end
  virtual size_t held_bytes() const = 0;  // memory that the rest takes; 0 at the end
};

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  HttpHeaders headers;
  Bytes body;
  std::shared_ptr<BodySource> source = nullptr;  // for send(), in place of `body`
  bool is_endless = false;                       // for send_head(); see Router::Route::is_endless

  static HttpResponse text(int status, std::string_view body);
  static HttpResponse json(int status, std::string_view body);
  HttpResponse with_header(std::string_view name, std::string_view value) && {
    headers.emplace_back(name, value);
    return std::move(*this);
  }
};

inline HttpResponse plain_text(int status, std::string_view text) {
  return HttpResponse::text(status, text).with_header("X-Content-Type-Options", "nosniff");
}
// Appends a newline, like Go's http.Error().
inline HttpResponse plain_error(int status, std::string_view text) {
  return plain_text(status, std::string(text) + "\n");
}
inline HttpResponse page_not_found() { return plain_error(404, "404 page not found"); }
inline HttpResponse method_not_allowed(std::string_view allowed) {
  return plain_error(405, "Method Not Allowed").with_header("Allow", allowed);
}
inline HttpResponse only_get_allowed() {
  return HttpResponse::text(405, "Method Not Allowed\n").with_header("Allow", "GET");
}
// Set `quotes` for the value of an attribute.
inline std::string html_escape(std::string_view text, bool quotes = false) {
  constexpr std::array kEntities = {"&amp;", "&lt;", "&gt;", "&#34;", "&#39;"};
  const std::string_view special = quotes ? "&<>\"'" : "&<>";
  std::string out;
  for (const char c : text) {
    const size_t at = special.find(c);
    out += at == std::string_view::npos ? std::string_view(&c, 1) : kEntities[at];
  }
  return out;
}

// The one answer to a request. Dropping it unanswered answers 500.
class HttpReply {
 public:
  virtual ~HttpReply() = default;
  virtual void send(HttpResponse response) = 0;  // once; nothing happens if the client is gone
  // A body of unknown length (chunked): send_head, any number of send_chunk, end.
  virtual void send_head(HttpResponse head) = 0;  // its body, if any, is the first chunk
  virtual void send_chunk(Bytes chunk) = 0;
  virtual void end() = 0;
  virtual size_t queued_bytes() const = 0;
  virtual bool alive() const = 0;                            // the client is still there and the answer is not complete
  virtual void on_gone(std::function<void()> callback) = 0;  // the client left before the answer was complete
  // With HTTP/1.1, a client that has left cannot be told from one that has closed only its sending side.
  virtual bool may_be_gone() const { return !alive(); }
  // Instead of an answer: the connection becomes a WebSocket (websocket.h), with `headers` in the answer that says so.
  // The reply is over with it. Null where that cannot be (HTTP/2, the client is gone): the reply is as it was.
  virtual std::unique_ptr<WebSocket> upgrade(const HttpRequest& request, const HttpHeaders& headers) = 0;
};
using HttpReplyPtr = std::unique_ptr<HttpReply>;

// Returns whether a write that arrived at `since` may still be sent. A client that has closed only its sending side is
// served unless its write has to wait, for example for a leader.
inline bool client_waits(const HttpReply& reply, const io::Loop& loop, io::Nanos since) {
  constexpr io::Nanos kHalfClosedPatience = 100 * io::kMillisecond;
  return reply.alive() && (!reply.may_be_gone() || loop.now() - since < kHalfClosedPatience);
}
inline std::function<bool()> call_active(const std::shared_ptr<HttpReply>& reply, const io::Loop& loop) {
  return [reply, &loop, since = loop.now()] { return client_waits(*reply, loop, since); };
}

using HttpHandler = std::function<void(HttpRequest request, HttpReplyPtr reply)>;

}  // namespace fairlead::net
