// Connects an H2HttpRequest on an I/O thread to the HTTP handler on the event loop. Internal to server/net.
//
// These requests are much rarer than gRPC calls, so the two threads simply share the ownership of this object.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "server/net/http.h"

namespace fairlead::net {

class H2HttpRequest;
struct Link;

class PageRelay : public std::enable_shared_from_this<PageRelay> {
 public:
  // --- I/O thread
  // `page` must keep the relay while `reply` is alive.
  PageRelay(Link& link, H2HttpRequest& page, HttpReplyPtr reply);
  void dispatch(HttpRequest request);
  void on_sent(size_t bytes) { written_bytes_.fetch_add(bytes, std::memory_order_relaxed); }

  // --- event loop
  void on_client_gone();

 private:
  class Reply;

  void serve(HttpRequest request);
  // Runs `action` on the I/O thread. `bytes` count as an unread response until then.
  void forward(size_t bytes, std::function<void(HttpReplyPtr&)> action);
  void close();

  const std::shared_ptr<Link> link_;
  std::atomic<uint64_t> written_bytes_ = 0;

  // --- I/O thread
  H2HttpRequest& page_;
  HttpReplyPtr reply_;

  // --- event loop
  bool open_ = false;  // The handler is responding.
  bool head_only_ = false;
  uint64_t sent_bytes_ = 0;
  std::function<void()> on_gone_;
};

}  // namespace fairlead::net
