// An HTTP/2 stream with its request headers, send queue and flow control. It is the base of GrpcCall and H2HttpRequest,
// and is internal to server/net.
//
// A stream starts as a pooled GrpcCall. An H2HttpRequest takes it over if the request is not gRPC. All methods are
// inline and non-virtual, so that sharing this code does not slow down gRPC.
#pragma once

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "server/net/grpc_wire.h"
#include "server/net/h2_session.h"

namespace fairlead::net {

inline std::string_view text_of(nghttp2_rcbuf* buffer) {
  nghttp2_vec v = nghttp2_rcbuf_get_buf(buffer);
  return {reinterpret_cast<const char*>(v.base), v.len};
}

class H2Stream {
 public:
  H2Stream(const H2Stream&) = delete;
  H2Stream& operator=(const H2Stream&) = delete;

  bool is_http_request() const { return kind_ == Kind::kHttpRequest; }
  int32_t stream_id() const { return stream_id_; }
  bool answered() const { return head_sent_; }
  bool reset_after_end() const { return reset_after_end_; }

  MessageQueue out;              // response data that has not been sent yet
  H2Stream* previous = nullptr;  // links the session's open streams
  H2Stream* next = nullptr;

 protected:
  enum class Kind : uint8_t { kCall, kHttpRequest };
  struct Header {
    nghttp2_rcbuf *name_buffer = nullptr, *value_buffer = nullptr;
    std::string_view name, value;
  };

  explicit H2Stream(Kind kind) : kind_(kind) {}
  ~H2Stream() = default;

  // --- request
  void keep_header(nghttp2_rcbuf* name_buffer, nghttp2_rcbuf* value_buffer, std::string_view name,
                   std::string_view value) {
    nghttp2_rcbuf_incref(name_buffer);
    nghttp2_rcbuf_incref(value_buffer);
    headers_.push_back({name_buffer, value_buffer, name, value});
  }

  void release_headers() {
    for (const Header& header : headers_) {
      nghttp2_rcbuf_decref(header.name_buffer);
      nghttp2_rcbuf_decref(header.value_buffer);
    }
    headers_.clear();
    if (path_) nghttp2_rcbuf_decref(path_);
    path_ = nullptr;
  }

  // `from` must not have received any body data yet.
  void take_request(H2Stream& from) {
    session_ = from.session_;
    stream_id_ = from.stream_id_;
    headers_.swap(from.headers_);
    std::swap(path_, from.path_);
  }

  // `unfinished_bytes` is the size of the request that is still arriving, as far as it is known.
  void consume(size_t bytes, size_t unfinished_bytes = 0) {
    session_->input().consume(stream_id_, bytes, unfinished_bytes > kLargeRequestBytes);
  }

  // --- response
  // Submits the headers of a response whose body comes from Derived::read_data().
  template <typename Derived>
  void submit_response(const nghttp2_nv* fields, size_t count) {
    head_sent_ = true;
    nghttp2_data_provider provider{};
    provider.source.ptr = this;
    provider.read_callback = [](nghttp2_session*, int32_t, uint8_t*, size_t length, uint32_t* flags,
                                nghttp2_data_source* source, void*) -> ssize_t {
      return static_cast<Derived*>(static_cast<H2Stream*>(source->ptr))->read_data(length, flags);
    };
    // This fails only if the stream is already closing, and then the session cleans it up.
    (void)nghttp2_submit_response(session_->h2(), stream_id_, fields, count, &provider);
  }

  // Tells nghttp2 how many queued bytes fit into the next DATA frame. The bytes stay in `out` until the frame is sent.
  ssize_t read_data(size_t length, uint32_t* flags) {
    if (out.empty() && !finished_) {
      deferred_ = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    size_t n = std::min(length, out.bytes());
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (finished_ && n == out.bytes()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(n);
  }

  void resume() {
    if (!deferred_) return;
    deferred_ = false;
    (void)nghttp2_session_resume_data(session_->h2(), stream_id_);
  }

  // Prioritizes streams whose queue fits into one frame, so that events and small responses do not wait for large
  // lists. Larger queues, including backlogs of events, are served round-robin, one frame at a time.
  void rank() {
    constexpr size_t kFrameBytes = 16 * 1024;  // the default maximum DATA frame size (RFC 9113, 4.2)
    bool large = out.bytes() > kFrameBytes;
    if (large == ranked_large_) return;
    ranked_large_ = large;
    session_->set_rank(*this, large ? H2Session::Rank::kLarge : H2Session::Rank::kSmall);
  }

  H2Session* session_ = nullptr;  // null when detached
  std::vector<Header> headers_;
  nghttp2_rcbuf* path_ = nullptr;
  int32_t stream_id_ = 0;
  const Kind kind_;
  bool half_closed_ = false;  // the client has finished sending
  bool head_sent_ = false;
  bool finished_ = false;         // the entire response is queued
  bool deferred_ = false;         // nghttp2 waits for resume()
  bool ranked_large_ = false;     // the priority last given to nghttp2
  bool reset_after_end_ = false;  // the client is still sending, so RST_STREAM follows the response
};

}  // namespace fairlead::net
