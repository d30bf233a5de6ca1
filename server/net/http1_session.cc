// HTTP/1.1 on one connection: Boost.Beast parses the requests, the answers are written by hand. The
// only file that includes Beast (it costs seconds to compile). Requests are answered one after the
// other; what a client sends ahead waits in `input_`, up to a limit, then the socket is not read. It waits for the
// answer before it, and, so that short requests for long pages cost neither memory nor the loop's time, until that
// answer is on its way.
#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cstdio>
#include <optional>

#include "base/text.h"
#include "base/url.h"
#include "server/net/connection.h"
#include "server/net/grpc_wire.h"
#include "server/net/http.h"
#include "server/net/server_core.h"
#include "server/net/ws_session.h"

namespace fairlead::net {

namespace beast_http = boost::beast::http;

namespace {

constexpr size_t kAnswersAheadBytesMax = 256 * 1024;  // of pipelined requests, not yet handed to the connection
constexpr size_t kHeadBytes = 480;                    // enough for most responses

std::string_view reason_of(int status) {
  auto text = beast_http::obsolete_reason(beast_http::int_to_status(static_cast<unsigned>(status)));
  return {text.data(), text.size()};
}

// "Sat, 21 Nov 2026 16:00:00 GMT". The civil date of a day number: Howard Hinnant's
// days_from_civil, inverted.
std::string http_date(int64_t unix_ms) {
  static constexpr const char* kDays[] = {"Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"};
  static constexpr const char* kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                            "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  int64_t seconds = unix_ms / 1000, days = seconds / 86400, rest = seconds % 86400;
  int64_t shifted = days + 719468;  // from 1 March of year 0
  int64_t era = shifted / 146097, day_of_era = shifted % 146097;
  int64_t year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
  int64_t day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
  int64_t month = (5 * day_of_year + 2) / 153;
  int day = static_cast<int>(day_of_year - (153 * month + 2) / 5 + 1);
  int64_t calendar_month = month < 10 ? month + 3 : month - 9;
  int64_t year = year_of_era + era * 400 + (calendar_month <= 2);
  char text[64];
  int n = std::snprintf(text, sizeof text, "%s, %02d %s %04d %02d:%02d:%02d GMT", kDays[days % 7], day,
                        kMonths[calendar_month - 1], static_cast<int>(year), static_cast<int>(rest / 3600),
                        static_cast<int>(rest / 60 % 60), static_cast<int>(rest % 60));
  return std::string(text, static_cast<size_t>(n));
}

// Formatted once a second.
const std::string& current_http_date(int64_t unix_ms) {
  thread_local int64_t second = 0;
  thread_local std::string text;
  if (std::exchange(second, unix_ms / 1000) != unix_ms / 1000 || text.empty()) text = http_date(unix_ms);
  return text;
}

}  // namespace

std::string_view HttpRequest::header(std::string_view lower_case_name) const {
  for (const auto& [name, value] : headers) {
    if (name == lower_case_name) return value;
  }
  return {};
}

std::vector<std::string> HttpRequest::query_values(std::string_view name) const {
  std::vector<std::string> out;
  std::string_view rest = query;
  while (!rest.empty()) {
    size_t end = std::min(rest.find('&'), rest.size());
    std::string pair(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
    std::replace(pair.begin(), pair.end(), '+', ' ');
    size_t equals = std::min(pair.find('='), pair.size());
    if (percent_decode(std::string_view(pair).substr(0, equals)) != name) continue;
    out.push_back(percent_decode(std::string_view(pair).substr(std::min(equals + 1, pair.size()))));
  }
  return out;
}

HttpResponse HttpResponse::text(int status, std::string_view body) {
  HttpResponse response;
  response.status = status;
  response.body = Bytes::copy(body);
  return response;
}

HttpResponse HttpResponse::json(int status, std::string_view body) {
  HttpResponse response = text(status, body);
  response.content_type = "application/json";
  return response;
}

class Http1Session;

// The link between an answer that may come late and a session that may be gone.
class Http1Reply final : public HttpReply {
 public:
  explicit Http1Reply(Http1Session& session) : session_(&session) {}
  ~Http1Reply() override;
  void send(HttpResponse response) override;
  void send_head(HttpResponse head) override;
  void send_chunk(Bytes chunk) override;
  void end() override;
  size_t queued_bytes() const override;
  bool alive() const override { return session_ != nullptr; }
  bool may_be_gone() const override;
  void on_gone(std::function<void()> callback) override { gone_ = std::move(callback); }
  std::unique_ptr<WebSocket> upgrade(const HttpRequest& request, const HttpHeaders& headers) override;

 private:
  friend class Http1Session;
  Http1Session* session_;  // null when the answer is complete or the client is gone
  std::function<void()> gone_;
};

class Http1Session final : public Session {
 public:
  Http1Session(Core& core, Connection& connection);
  ~Http1Session() override { lost(unavailable("server stopped")); }

  Status on_bytes(std::string_view bytes) override;
  bool on_eof() override;
  bool input_ended() const { return eof_; }
  bool fill(OutQueue& out) override;
  void after_flush() override;
  size_t buffer_bytes() const override {
    return input_.capacity() + (parser_ ? parser_->get().body().size() : 0) + out_bytes_ +
           (unreleased_bytes_ ? *unreleased_bytes_ : 0) +
           (source_ ? source_->held_bytes() : 0);
  }
  bool finished() const override { return close_ && !reply_ && all_sent(); }
  bool stalled(io::Nanos) const override { return false; }  // a full socket is the connection's to see
  bool may_pause() const override { return reply_ && is_duplex_; }
  Status sweep(io::Nanos now) override;
  io::Nanos quiet_until() const override;
  bool busy() const override { return reply_ != nullptr || request_since_ != 0; }
  bool is_only_endless() const override { return is_endless_ && (reply_ ? head_written_ : request_since_ == 0); }
  void drain() override;
  void lost(const Status& reason) override;

  void begin(const HttpResponse& response, bool chunked);
  void body(const Bytes& bytes, bool chunked);
  void complete(bool chunked);
  void complete_with(std::shared_ptr<BodySource> source);
  void dropped();  // the reply object died unanswered
  std::unique_ptr<WebSocket> upgrade(const HttpRequest& request, const HttpHeaders& headers);
  size_t queued_bytes() const;

 private:
  using Parser = beast_http::request_parser<beast_http::string_body>;
  void parse();
  void add_carriage_returns();
  Status parse_some(bool& progress);
  void new_parser();
  void serve();
  bool body_can_open() const;
  void open_body();
  void pass_to_handler();
  void refuse(int status, std::string_view text);
  void continue_100();
  HttpRequest take_request();
  // The client has to take answers before the next request is looked at.
  bool answers_wait() const { return source_ || out_bytes_ >= kAnswersAheadBytesMax; }
  bool takes_input() const { return (!reply_ || open_body_) && !close_; }
  bool all_sent() const { return out_.empty() && !source_; }
  void last_chunk();
  void pull_body();
  void count_unread();
  void pace_reading();

  Core& core_;
  Connection& connection_;
  std::optional<Parser> parser_;
  std::string input_;
  std::vector<Bytes> out_;
  std::shared_ptr<BodySource> source_;  // the rest of the last response, behind out_
  size_t out_bytes_ = 0;
  Http1Reply* reply_ = nullptr;  // of the request that is being answered
  std::shared_ptr<OpenBody> open_body_;  // of that request, while the client is still sending it
  std::shared_ptr<size_t> unreleased_bytes_;  // of the last open body
  io::Nanos request_since_ = 0;  // first byte of an unfinished request; 0 = none
  io::Nanos idle_since_;
  bool close_ = false;                                           // after what is queued
  bool keep_alive_ = true, head_only_ = false, http10_ = false;  // of the current request
  bool head_written_ = false, told_continue_ = false, eof_ = false, reading_paused_ = false;
  bool is_duplex_ = false;  // of the current request
  bool is_endless_ = false;  // of the last response

  size_t header_line_start_ = 0;  // the offset in input_ of the first header line that is not complete
};

// --- reply
// -------------------------------------------------------------------------------------------------------

Http1Reply::~Http1Reply() {
  if (session_) session_->dropped();
}

void Http1Reply::send(HttpResponse response) {
  if (!session_) return;
  session_->begin(response, response.source != nullptr);
  if (response.source) return session_->complete_with(std::move(response.source));
  session_->body(response.body, false);
  session_->complete(false);
}

void Http1Reply::send_head(HttpResponse head) {
  if (!session_) return;
  session_->begin(head, true);
  session_->body(head.body, true);
}

void Http1Reply::send_chunk(Bytes chunk) {
  if (session_) session_->body(chunk, true);
}

void Http1Reply::end() {
  if (session_) session_->complete(true);
}

std::unique_ptr<WebSocket> Http1Reply::upgrade(const HttpRequest& request, const HttpHeaders& headers) {
  return session_ ? session_->upgrade(request, headers) : nullptr;
}

bool Http1Reply::may_be_gone() const { return session_ == nullptr || session_->input_ended(); }

size_t Http1Reply::queued_bytes() const { return session_ ? session_->queued_bytes() : 0; }

// --- session
// -----------------------------------------------------------------------------------------------------

Http1Session::Http1Session(Core& core, Connection& connection)
    : core_(core), connection_(connection), idle_since_(core.loop.now()) {
  new_parser();
}

void Http1Session::new_parser() {
  parser_.emplace();
  parser_->header_limit(static_cast<uint32_t>(core_.options.http_header_bytes_max));
  parser_->body_limit(core_.options.http_body_bytes_max);
  parser_->eager(true);
  told_continue_ = false;
}

Status Http1Session::on_bytes(std::string_view bytes) {
  if (close_) return Status();
  if (request_since_ == 0) request_since_ = core_.loop.now();
  input_.append(bytes);
  parse();
  pace_reading();
  return Status();
}

void Http1Session::pace_reading() {
  bool pause = input_.size() >= core_.options.http_pipeline_bytes_max && (reply_ || answers_wait());
  if (eof_ || pause == reading_paused_) return;
  reading_paused_ = pause;
  connection_.pause_reading(pause);
}

// Parses and serves as long as whole requests are there and each is answered at once.
void Http1Session::parse() {
  bool progress = true;
  while (progress && takes_input() && !input_.empty() && !answers_wait()) {
    Status status = parse_some(progress);
    if (!status.is_ok()) break;
  }
  constexpr size_t kInputKeptBytes = 8192;
  if (input_.empty() && input_.capacity() > kInputKeptBytes) input_.shrink_to_fit();
  if (!reply_ && input_.empty() && parser_ && !parser_->got_some()) request_since_ = 0;
}

// Beast requires CRLF. etcd also accepts LF alone in a header (RFC 9112, section 2.2), which probes in shell scripts send.
void Http1Session::add_carriage_returns() {
  std::string fixed;
  size_t copied = 0;
  for (bool is_empty_line = false; !is_empty_line;) {
    const size_t end = input_.find('\n', header_line_start_);
    if (end == std::string::npos) break;
    const size_t size = end - std::exchange(header_line_start_, end + 1);
    const bool has_return = size > 0 && input_[end - 1] == '\r';
    is_empty_line = size == (has_return ? 1 : 0);
    if (has_return) continue;
    fixed.append(input_, copied, end - copied).push_back('\r');
    copied = end;
  }
  if (fixed.empty()) return;
  header_line_start_ += fixed.size() - copied;
  input_.replace(0, copied, fixed);
}

Status Http1Session::parse_some(bool& progress) {
  // Beast takes for granted (by an assertion) that it is not asked twice about a last chunk shorter than this, and a
  // client may send it byte by byte. Nothing shorter ends a chunked body, except the final CRLF in newer versions,
  // which consume the last chunk line by line.
  constexpr size_t kLastChunkBytes = std::string_view("0\r\n\r\n").size();
  if (parser_->is_header_done() && parser_->chunked() && input_.size() < kLastChunkBytes && input_ != "\r\n") {
    progress = false;
    return Status();
  }
  if (!parser_->got_some() && input_.starts_with("\r\n")) {  // Some clients end a body with an extra line break.
    input_.erase(0, std::min(input_.find_first_not_of("\r\n"), input_.size()));
    return Status();
  }
  if (!parser_->is_header_done()) add_carriage_returns();
  boost::beast::error_code error;
  size_t used = parser_->put(boost::asio::const_buffer(input_.data(), input_.size()), error);
  input_.erase(0, used);
  header_line_start_ -= std::min(header_line_start_, used);
  progress = used > 0;
  if (error == beast_http::error::need_more) error = {};
  if (error == beast_http::error::header_limit) {
    refuse(431, "request header fields are too large\n");
  } else if (error == beast_http::error::body_limit) {
    refuse(413, "the request body is too large\n");
  } else if (error) {
    refuse(400, "malformed HTTP request: " + error.message() + "\n");
  } else if (parser_->is_done()) {
    open_body_ ? pass_to_handler() : serve();
    return Status();
  } else {
    // What is left is an unfinished header, size of a chunk or trailer.
    if (!progress && input_.size() > core_.options.http_header_bytes_max) {
      refuse(431, "request header fields are too large\n");
    } else if (parser_->is_header_done()) {
      continue_100();
      if (!open_body_ && body_can_open()) open_body();
      if (open_body_) pass_to_handler();
    }
    return Status();
  }
  return invalid_argument("refused");
}

bool Http1Session::body_can_open() const {
  const auto target = parser_->get().target();
  return parser_->chunked() && !parser_->get().body().empty() &&
         connection_.router().is_duplex({target.data(), target.size()});
}

void Http1Session::open_body() {
  unreleased_bytes_ = std::make_shared<size_t>(0);
  open_body_ = std::make_shared<OpenBody>();
  open_body_->release = [unreleased = unreleased_bytes_](size_t bytes) { *unreleased -= bytes; };
  serve();
}

void Http1Session::pass_to_handler() {
  const std::string data = std::exchange(parser_->get().body(), {});
  const auto on_data = open_body_->on_data;
  const bool is_last = parser_->is_done();
  if (is_last) {
    open_body_.reset();
    request_since_ = 0;
    new_parser();
  }
  *unreleased_bytes_ += data.size();
  if (on_data) on_data(data, is_last);
  const size_t limit = core_.options.http_body_bytes_max;
  if (!is_last) parser_->body_limit(limit - std::min(limit, *unreleased_bytes_));
}

void Http1Session::continue_100() {
  if (told_continue_) return;
  auto expect = parser_->get().find(beast_http::field::expect);
  told_continue_ = true;
  if (expect == parser_->get().end() || lower_case({expect->value().data(), expect->value().size()}) != "100-continue")
    return;
  out_.push_back(Bytes::literal("HTTP/1.1 100 Continue\r\n\r\n"));
  out_bytes_ += out_.back().size();
  connection_.mark_dirty();
}

HttpRequest Http1Session::take_request() {
  auto& message = parser_->get();
  HttpRequest request;
  request.method = std::string(message.method_string());
  request.target = std::string(message.target());
  std::string_view target = request.target;
  // Absolute form, as proxies send it.
  Result<Url> absolute = target.starts_with('/') ? Result<Url>(Url()) : parse_url(target);
  if (absolute.is_ok() && !absolute->scheme.empty()) {
    if (!absolute->path.starts_with('/')) absolute->path.insert(0, 1, '/');
    target = absolute->path;
  }
  target = target.substr(0, target.find('#'));
  size_t question = std::min(target.find('?'), target.size());
  request.path = percent_decode(target.substr(0, question));
  request.query = std::string(target.substr(std::min(question + 1, target.size())));
  request.headers.reserve(static_cast<size_t>(std::distance(message.begin(), message.end())));
  for (const auto& field : message) {
    request.headers.emplace_back(lower_case({field.name_string().data(), field.name_string().size()}),
                                 std::string(field.value()));
  }
  if (!open_body_) request.body = std::move(message.body());
  request.open_body = open_body_;
  request.peer_address = connection_.peer_address();
  request.secure = connection_.secure();
  request.peer_common_name = connection_.peer_common_name();
  request.has_certificate = connection_.has_certificate();
  return request;
}

void Http1Session::serve() {
  ++core_.stats.http_requests_total;
  HttpRequest request = take_request();
  bool last = eof_ && input_.empty();
  keep_alive_ = parser_->get().keep_alive() && !core_.draining && !last;
  http10_ = parser_->get().version() < 11;
  head_only_ = request.method == "HEAD";
  is_duplex_ = connection_.router().is_duplex(request.path);
  head_written_ = false;
  request_since_ = 0;
  if (!open_body_) new_parser();
  auto reply = std::make_unique<Http1Reply>(*this);
  reply_ = reply.get();
  if (connection_.router().http()) {
    connection_.router().http()(std::move(request), std::move(reply));
  } else {
    reply->send(HttpResponse::text(404, "this port does not serve HTTP/1.1\n"));
  }
}

void Http1Session::refuse(int status, std::string_view text) {
  ++core_.stats.connections_dropped;
  if (open_body_) lost(Status());
  if (open_body_ && head_written_) return;  // The broken end tells the client.
  keep_alive_ = false;
  head_only_ = http10_ = false;
  HttpResponse response = HttpResponse::text(status, text);
  begin(response, false);
  body(response.body, false);
  close_ = true;
  input_ = std::string();
  connection_.mark_dirty();
}

void Http1Session::begin(const HttpResponse& response, bool chunked) {
  head_written_ = true;
  is_endless_ = response.is_endless;
  if (core_.draining || (open_body_ && !chunked)) keep_alive_ = false;
  if (chunked && http10_) keep_alive_ = false;  // the end of the body is the end of the connection
  std::string head;
  head.reserve(kHeadBytes);
  head.append("HTTP/1.1 ").append(std::to_string(response.status)).append(" ");
  head.append(reason_of(response.status)).append("\r\n");
  auto field = [&head](std::string_view name, std::string_view value) {
    head.append(name).append(": ").append(value).append("\r\n");
  };
  bool bodyless = response.status == 204 || response.status == 304 || response.status < 200;
  if (!response.content_type.empty() && !bodyless) field("Content-Type", response.content_type);
  for (const auto& [name, value] : response.headers) field(name, value);
  if (chunked) {
    if (!http10_) head += "Transfer-Encoding: chunked\r\n";
  } else if (!bodyless) {
    field("Content-Length", std::to_string(response.body.size()));
  }
  field("Date", current_http_date(core_.loop.wall_ms()));
  if (!keep_alive_) {
    head += "Connection: close\r\n";
  } else if (http10_) {
    head += "Connection: keep-alive\r\n";
  }
  head += "\r\n";
  out_bytes_ += head.size();
  out_.push_back(Bytes::take(std::move(head)));
  connection_.mark_dirty();
}

void Http1Session::body(const Bytes& bytes, bool chunked) {
  if (bytes.empty() || head_only_) return;
  auto add = [this](Bytes piece) {
    out_bytes_ += piece.size();
    out_.push_back(std::move(piece));
  };
  if (chunked && !http10_) {
    char size[24];
    int n = std::snprintf(size, sizeof size, "%zx\r\n", bytes.size());
    add(Bytes::copy({size, static_cast<size_t>(n)}));
  }
  add(bytes);
  if (chunked && !http10_) add(Bytes::literal("\r\n"));
  connection_.mark_dirty();
}

void Http1Session::last_chunk() {
  if (http10_ || head_only_) return;
  out_.push_back(Bytes::literal("0\r\n\r\n"));
  out_bytes_ += out_.back().size();
}

void Http1Session::complete_with(std::shared_ptr<BodySource> source) {
  if (!head_only_) source_ = std::move(source);
  complete(false);
}

void Http1Session::pull_body() {
  if (Bytes piece = source_->next(); !piece.empty()) return body(piece, true);
  source_.reset();
  last_chunk();
  idle_since_ = core_.loop.now();
}

// An open stream does not count: its handler bounds what it queues.
void Http1Session::count_unread() {
  size_t bytes = connection_.unsent_bytes() + out_bytes_ + (source_ ? source_->held_bytes() : 0);
  connection_.set_unread_bytes(reply_ && head_written_ ? 0 : bytes);
}

void Http1Session::complete(bool chunked) {
  if (chunked) last_chunk();
  reply_->session_ = nullptr;
  reply_ = nullptr;
  idle_since_ = core_.loop.now();
  if (!keep_alive_ || open_body_) close_ = true;
  count_unread();
  connection_.mark_dirty();
  pace_reading();
  if (!close_ && !input_.empty()) request_since_ = core_.loop.now();
}

// What waited behind an answer is looked at here, not in complete(): the handler must not be called
// from inside an answer.
void Http1Session::after_flush() {
  // The client left before the stream began, so on_eof() had nobody to tell.
  if (eof_ && reply_ && head_written_ && reply_->gone_)
    return connection_.abort({Code::kCancelled, "connection closed by the client"});
  count_unread();
  if (takes_input() && !input_.empty()) parse();
  pace_reading();
  if (!eof_ || reply_ || close_ || answers_wait()) return;
  close_ = true;  // no whole request is left
  connection_.mark_dirty();
}

void Http1Session::dropped() {
  Http1Reply* reply = reply_;
  if (head_written_) {  // in the middle of an answer: the broken end tells the client
    reply->session_ = nullptr;
    reply_ = nullptr;
    close_ = true;
    connection_.mark_dirty();
  } else {
    reply->send(HttpResponse::text(500, "internal error: the request was dropped by its handler without a response\n"));
  }
}

// The connection goes over to the session of a WebSocket; nothing of it happens here any more. A client that has sent
// more before it was answered does not keep to the rules and gets no answer: what it takes for frames may be a request
// that a proxy let pass.
std::unique_ptr<WebSocket> Http1Session::upgrade(const HttpRequest& request, const HttpHeaders& headers) {
  if (head_written_ || eof_ || core_.draining) return nullptr;
  if (!input_.empty()) {
    ++core_.stats.connections_dropped;
    lost(Status());
    connection_.mark_dirty();
    return nullptr;
  }
  std::string head = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n";
  head += "Sec-WebSocket-Accept: " + ws_accept(request.header("sec-websocket-key")) + "\r\n";
  for (const auto& [name, value] : headers) head += name + ": " + value + "\r\n";
  head += "\r\n";
  reply_->session_ = nullptr;
  reply_->gone_ = nullptr;
  reply_ = nullptr;
  close_ = true;
  out_.push_back(Bytes::take(std::move(head)));
  auto next = std::make_unique<WsSession>(core_, connection_, std::exchange(out_, {}), is_duplex_);
  out_bytes_ = 0;
  auto socket = next->socket();
  connection_.replace_session(std::move(next));
  return socket;
}

size_t Http1Session::queued_bytes() const { return out_bytes_; }

// A client that waits for an answer may have closed its sending side only; one that set on_gone is
// told.
bool Http1Session::on_eof() {
  eof_ = true;
  if (input_.empty()) keep_alive_ = false;
  if (reply_) return reply_->gone_ != nullptr;
  if (answers_wait() && !input_.empty()) return false;  // requests that wait for their turn
  close_ = true;
  return all_sent();
}

bool Http1Session::fill(OutQueue& out) {
  if (source_ && out_.empty()) pull_body();
  size_t taken = 0;
  for (; taken < out_.size() && out.size() < kFillBytes; ++taken) {
    out_bytes_ -= out_[taken].size();
    out.append(out_[taken]);
  }
  out_.erase(out_.begin(), out_.begin() + static_cast<ptrdiff_t>(taken));
  if (out_.empty() && out_.capacity() > 64) out_.shrink_to_fit();
  return !all_sent();
}

Status Http1Session::sweep(io::Nanos now) {
  if (close_ || reply_ || answers_wait()) return Status();
  if (request_since_ != 0 && now - request_since_ >= core_.options.http_request_timeout) {
    refuse(408, "the request took too long to arrive\n");
  } else if (request_since_ == 0 && now - idle_since_ >= core_.options.http_idle_timeout) {
    close_ = true;
    connection_.mark_dirty();
  }
  return Status();
}

io::Nanos Http1Session::quiet_until() const {
  if (close_) return 0;
  if (reply_ || answers_wait()) return INT64_MAX;
  return request_since_ != 0 ? request_since_ + core_.options.http_request_timeout
                             : idle_since_ + core_.options.http_idle_timeout;
}

void Http1Session::drain() {
  keep_alive_ = false;
  if (!reply_ && request_since_ == 0) {
    close_ = true;
    connection_.mark_dirty();
  }
}

void Http1Session::lost(const Status&) {
  if (!reply_) return;
  std::function<void()> gone = std::move(reply_->gone_);
  reply_->session_ = nullptr;
  reply_ = nullptr;
  close_ = true;
  if (gone) gone();
}

std::unique_ptr<Session> make_http1_session(Core& core, Connection& connection) {
  return std::make_unique<Http1Session>(core, connection);
}

}  // namespace fairlead::net
