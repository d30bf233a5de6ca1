#include "server/net/h2_page.h"

#include <algorithm>

#include "base/text.h"
#include "server/net/h2_session.h"
#include "server/net/reactor.h"
#include "server/net/websocket.h"

namespace fairlead::net {

// The link between an answer that may come late and a stream that may be gone.
class H2HttpRequest::Reply final : public HttpReply {
 public:
  explicit Reply(H2HttpRequest& page) : page_(&page) { page.reply_ = this; }
  ~Reply() override {
    if (page_ && !page_->head_sent_) send(HttpResponse::text(500, "Internal Server Error\n"));
    if (page_) page_->abort_response();
    forget();
  }
  void send(HttpResponse response) override {
    if (!page_) return;
    if (response.source) {
      page_->send_head(response, std::nullopt);
      page_->send_body(std::move(response.source));
    } else {
      page_->send_head(response, response.body.size());
      page_->send_body(response.body);
    }
    end();
  }
  void send_head(HttpResponse head) override {
    if (!page_) return;
    page_->send_head(head, std::nullopt);
    page_->send_body(head.body);
  }
  void send_chunk(Bytes chunk) override {
    if (page_) page_->send_body(chunk);
  }
  void end() override {
    if (!page_) return;
    page_->finish();
    forget();
  }
  size_t queued_bytes() const override { return page_ ? page_->out.bytes() : 0; }
  bool alive() const override { return page_ != nullptr; }
  void on_gone(std::function<void()> callback) override { gone_ = std::move(callback); }
  std::unique_ptr<WebSocket> upgrade(const HttpRequest&, const HttpHeaders&) override { return nullptr; }

  // The client left before the answer was complete.
  void lost() {
    page_ = nullptr;
    if (auto gone = std::exchange(gone_, nullptr)) gone();
  }

 private:
  void forget() {
    if (page_) page_->reply_ = nullptr;
    page_ = nullptr;
    gone_ = nullptr;
  }
  H2HttpRequest* page_;  // null when the answer is complete or the client is gone
  std::function<void()> gone_;
};

namespace {

constexpr size_t kDiscardBytesMax = 64 << 20;
constexpr io::Nanos kDiscardTime = io::kSecond;

}  // namespace

H2HttpRequest& H2HttpRequest::attach(H2Stream& from) {
  auto page = std::make_shared<H2HttpRequest>();
  page->take_request(from);
  page->self_ = page;
  if (lower_case(page->headers_.find("expect")) == "100-continue") {
    std::string block(1, '\x20');  // The size update for HPACK's table may be due, and is harmless otherwise.
    h2::append_field(block, ":status", "100");
    page->session_->output().send_control(h2::Type::kHeaders, h2::kEndHeaders, page->stream_id(), block);
  }
  return *page;
}

void H2HttpRequest::detach() {
  if (Reply* reply = std::exchange(reply_, nullptr)) reply->lost();
  h2::Output::remove(*this);
  headers_.clear();
  session_->queued(-static_cast<ptrdiff_t>(unread_bytes()), true);
  source_.reset();
  out.clear();
  take_body();
  release(unreleased_bytes_);
  session_ = nullptr;
  std::shared_ptr<H2HttpRequest> last = std::move(self_);
}

std::string H2HttpRequest::take_body() {
  session_->held(-static_cast<ptrdiff_t>(body_.size()));
  return std::exchange(body_, {});
}

void H2HttpRequest::on_data(std::string_view bytes, bool last_frame) {
  if (done()) return discard(bytes.size());
  const bool opens_body = !last_frame && body_.empty() && !open_body_ && is_duplex();
  if (opens_body || open_body_)
    unreleased_bytes_ += bytes.size();
  else
    body_.append(bytes);
  const size_t held_bytes = body_.size() + unreleased_bytes_;
  consume(bytes.size(), held_bytes);
  session_->held(static_cast<ptrdiff_t>(bytes.size()));
  const bool too_large = held_bytes > session_->core().options.http_body_bytes_max;
  if (too_large || session_->over_held()) {
    if (open_body_) return abort_response();
    send_head(HttpResponse::text(too_large ? 413 : 503, ""), 0);
    return finish();
  }
  const std::shared_ptr<H2HttpRequest> keep = self_;  // The handler may close the connection.
  if (opens_body) open_body();
  if (open_body_ && !done()) pass_to_handler(bytes, false);
}

bool H2HttpRequest::is_duplex() const { return session_->connection().router().is_duplex(headers_.find(":path")); }

void H2HttpRequest::open_body() {
  Link* link = session_->connection().link();
  open_body_ = std::make_shared<OpenBody>();
  open_body_->release = [weak = std::weak_ptr(self_), link = link ? link->shared_from_this() : nullptr](size_t bytes) {
    const auto release = [weak, bytes](auto...) {
      if (const auto request = weak.lock(); request && request->session_) request->release(bytes);
    };
    link ? link->reactor->to_thread(release) : release();
  };
  dispatch();
}

void H2HttpRequest::pass_to_handler(std::string_view bytes, bool is_last) {
  const auto pass = [body = open_body_, data = Bytes::copy(bytes), is_last](auto...) {
    if (const auto on_data = body->on_data) on_data(data.view(), is_last);  // The handler may clear the original.
  };
  Link* link = session_->connection().link();
  link ? link->reactor->to_event_loop(pass) : pass();
}

void H2HttpRequest::release(size_t bytes) {
  unreleased_bytes_ -= bytes;
  session_->held(-static_cast<ptrdiff_t>(bytes));
}

void H2HttpRequest::stop_input() {
  io::Loop& loop = session_->core().loop;
  loop.add_timer(loop.now() + kDiscardTime, [this, keep = self_] { stop_discarding(); });
}

// What still comes of a body that was refused. A reset at once would be in order (RFC 9113, 8.1), but some clients
// (curl 7.88) then lose the answer too; without one they wait. So it comes a moment later.
void H2HttpRequest::discard(size_t bytes) {
  discarded_bytes_ += bytes;
  if (discarded_bytes_ > kDiscardBytesMax) return stop_discarding();
  consume(bytes);
}

void H2HttpRequest::stop_discarding() {
  if (!session_ || half_closed_) return;
  submit_reset(h2::Error::kNone);
  session_->mark_dirty();
}

void H2HttpRequest::on_end_of_input() {
  half_closed_ = true;
  if (done()) return;
  if (open_body_) return pass_to_handler({}, true);
  if (session_->over_queue(*this)) return session_->wait_for_room(self_);
  dispatch();
}

void H2HttpRequest::dispatch() {
  ++session_->core().stats.http_requests_total;
  HttpRequest request;
  request.target = headers_.find(":path");
  std::string_view target = request.target;
  target = target.substr(0, target.find('#'));
  size_t question = std::min(target.find('?'), target.size());
  request.path = percent_decode(target.substr(0, question));
  request.query = target.substr(std::min(question + 1, target.size()));
  headers_.for_each([&](std::string_view name, std::string_view value) {
    if (name == ":method")
      request.method = value;
    else if (name == ":authority")
      request.headers.emplace_back("host", value);
    else if (name[0] != ':')
      request.headers.emplace_back(name, value);
  });
  head_only_ = request.method == "HEAD";
  request.body = take_body();
  request.open_body = open_body_;
  request.peer_address = session_->connection().peer_address();
  request.secure = true;
  request.peer_common_name = session_->connection().peer_common_name();
  request.has_certificate = session_->connection().has_certificate();
  Link* link = session_->connection().link();
  if (!link) return session_->connection().router().http()(std::move(request), std::make_unique<Reply>(*this));
  if (!relay_) relay_ = std::make_shared<PageRelay>(*link, *this, std::make_unique<Reply>(*this));
  relay_->dispatch(std::move(request));
}

void H2HttpRequest::requeue(std::string body) {
  --session_->core().stats.http_requests_total;
  body_ = std::move(body);
  session_->held(static_cast<ptrdiff_t>(body_.size()));
  session_->mark_dirty();
  on_end_of_input();
}

void H2HttpRequest::send_head(const HttpResponse& response, std::optional<size_t> size) {
  if (head_sent_ || done()) return;
  is_endless_ = response.is_endless;
  h2::append_field(block_, ":status", std::to_string(response.status));
  bool bodyless = response.status == 204 || response.status == 304;
  if (!response.content_type.empty() && !bodyless) h2::append_field(block_, "content-type", response.content_type);
  if (size && !bodyless) h2::append_field(block_, "content-length", std::to_string(*size));
  for (const auto& [name, value] : response.headers) h2::append_field(block_, lower_case(name), value);
  submit_response(block_, false);
  session_->mark_dirty();
}

void H2HttpRequest::send_body(const Bytes& bytes) {
  if (done() || bytes.empty() || head_only_) return;
  out.push_raw(bytes);
  rank();
  session_->queued(static_cast<ptrdiff_t>(bytes.size()), true);
  resume();
  session_->mark_dirty();
}

void H2HttpRequest::send_body(std::shared_ptr<BodySource> source) {
  if (done() || head_only_) return;
  source_ = std::move(source);
  session_->queued(static_cast<ptrdiff_t>(source_->held_bytes()), true);
  pull_body();
  rank();
}

void H2HttpRequest::pull_body() {
  size_t before = unread_bytes();
  Bytes piece = source_->next();
  piece.empty() ? source_.reset() : out.push_raw(piece);
  session_->queued(static_cast<ptrdiff_t>(unread_bytes()) - static_cast<ptrdiff_t>(before), true);
}

// More than a frame is kept ready, because the frame that empties `out` ends the stream.
void H2HttpRequest::refill() {
  while (source_ && out.bytes() <= h2::kPayloadBytesMax) pull_body();
}

// The client must not take half a response for a whole one.
void H2HttpRequest::abort_response() {
  if (done()) return;
  submit_reset(h2::Error::kInternal);
  finish();
}

void H2HttpRequest::finish() {
  if (done()) return;
  finished_ = true;
  headers_.clear();
  resume();
  session_->mark_dirty();
}

void H2HttpRequest::on_sent(size_t bytes) {
  if (relay_) relay_->on_sent(bytes);
  session_->queued(-static_cast<ptrdiff_t>(bytes), true);
  session_->on_data_sent();
}

}  // namespace fairlead::net
