#include "server/net/page_relay.h"

#include <utility>

#include "server/net/h2_page.h"
#include "server/net/reactor.h"
#include "server/net/websocket.h"

namespace fairlead::net {

// The reply on the event loop.
class PageRelay::Reply final : public HttpReply {
 public:
  explicit Reply(std::shared_ptr<PageRelay> relay) : relay_(std::move(relay)) {}
  ~Reply() override { relay_->close(); }

  void send(HttpResponse response) override {
    const size_t bytes = response.source ? response.source->held_bytes() : response.body.size();
    relay_->forward(bytes, [response = std::move(response)](auto& reply) mutable { reply->send(std::move(response)); });
    relay_->close();
  }
  void send_head(HttpResponse head) override {
    relay_->forward(head.body.size(), [head](auto& reply) { reply->send_head(head); });
  }
  void send_chunk(Bytes chunk) override {
    relay_->forward(chunk.size(), [chunk](auto& reply) { reply->send_chunk(chunk); });
  }
  void end() override {
    relay_->forward(0, [](auto& reply) { reply->end(); });
    relay_->close();
  }
  size_t queued_bytes() const override {
    if (!relay_->open_ || relay_->head_only_) return 0;
    return relay_->sent_bytes_ - relay_->written_bytes_.load(std::memory_order_relaxed);
  }
  bool alive() const override { return relay_->open_; }
  void on_gone(std::function<void()> callback) override {
    if (relay_->open_) relay_->on_gone_ = std::move(callback);
  }
  std::unique_ptr<WebSocket> upgrade(const HttpRequest&, const HttpHeaders&) override { return nullptr; }

 private:
  const std::shared_ptr<PageRelay> relay_;
};

PageRelay::PageRelay(Link& link, H2HttpRequest& page, HttpReplyPtr reply)
    : link_(link.shared_from_this()), page_(page), reply_(std::move(reply)) {
  reply_->on_gone(
      [this] { link_->reactor->to_event_loop([self = shared_from_this()](auto) { self->on_client_gone(); }); });
}

void PageRelay::dispatch(HttpRequest request) {
  size_t copied_bytes = sizeof(H2HttpRequest) + sizeof(HttpRequest) + 2 * request.target.size();
  for (const auto& header : request.headers)
    copied_bytes += sizeof(header) + header.first.size() + header.second.size();
  link_->reactor->to_event_loop(
      [self = shared_from_this(), request = std::move(request)](auto) mutable { self->serve(std::move(request)); });
  link_->reactor->on_input(copied_bytes);
}

void PageRelay::serve(HttpRequest request) {
  Reactor& reactor = *link_->reactor;
  if (reactor.stopped()) return;
  // The I/O thread has checked the queue limit, but without the responses to the requests just before this one.
  if (!request.open_body && link_->queued_bytes() >= reactor.server().options.connection_queue_bytes_max) {
    return reactor.to_thread([self = shared_from_this(), body = std::move(request.body)](auto) mutable {
      if (self->reply_->alive()) self->page_.requeue(std::move(body));
    });
  }
  open_ = true;
  head_only_ = request.method == "HEAD";
  reactor.open_pages().insert(this);
  link_->router->http()(std::move(request), std::make_unique<Reply>(shared_from_this()));
}

void PageRelay::forward(size_t bytes, std::function<void(HttpReplyPtr&)> action) {
  if (!open_) return;
  sent_bytes_ += bytes;
  link_->reactor->on_response_sent(*link_, bytes, true);
  link_->reactor->to_thread([self = shared_from_this(), bytes, action = std::move(action)](auto) {
    self->link_->reactor->on_response_received(*self->link_, bytes, true);
    action(self->reply_);
  });
}

void PageRelay::close() {
  if (!open_) return;
  forward(0, [](auto& reply) { reply.reset(); });
  open_ = false;
  link_->reactor->open_pages().erase(this);
  const auto callback = std::exchange(on_gone_, nullptr);  // It may own the Reply.
}

void PageRelay::on_client_gone() {
  const auto callback = std::exchange(on_gone_, nullptr);
  close();
  if (callback) callback();
}

}  // namespace fairlead::net
