// Multiplexes watches on one gRPC stream. After a broken connection or an expired auth token, each watch resumes on the
// next endpoint without a missed or repeated event. Fragments are reassembled.
//
// Threads: one thread calls run(), which calls the handlers. Any thread may call the other methods.
#pragma once

#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <stop_token>

#include "ctl/client/client.h"

namespace fairlead::ctl {

class WatchStream {
 public:
  // Receives events, progress notifications if the request asks for them, and the cancellation by the server.
  // Returns false to cancel the watch.
  using Handler = std::function<bool(const pb::WatchResponse&)>;

  explicit WatchStream(Client& client) : client_(client) {}

  void add(pb::WatchCreateRequest request, Handler handler);
  // Calls `done` once, with a revision up to which all watches have received their events.
  void request_progress(std::function<void(int64_t)> done);
  // Returns an error that a retry cannot fix, or OK when no watch is left and `until_empty` is set.
  grpc::Status run(bool until_empty = true);

 private:
  struct Watch {
    pb::WatchCreateRequest request;  // start_revision advances as events are delivered
    Handler handler;
    std::optional<int64_t> id;    // assigned by the server, for the current stream
    int64_t progress = 0;         // the last revision that the server reported as complete
    pb::WatchResponse fragments;  // the parts of a fragmented response received so far
  };

  grpc::Status serve(const std::shared_ptr<grpc::Channel>& channel, bool until_empty);  // runs one stream until it ends
  void poll_progress(const std::stop_token& stop);  // sends progress requests periodically
  // These require mutex_.
  grpc::Status receive(pb::WatchResponse& response, std::unique_lock<std::mutex>& lock);
  void on_progress(int64_t revision);
  void create_next();  // sends the create request of the first watch without an ID
  void send_progress_request();

  Client& client_;
  std::mutex mutex_;
  std::list<Watch> watches_;
  grpc::ClientReaderWriter<pb::WatchRequest, pb::WatchResponse>* stream_ = nullptr;
  bool creating_ = false;          // the first watch without an ID waits for the server's response
  bool token_is_new_ = false;      // no watch has been accepted since the last authentication
  bool progress_received_ = true;  // the last progress request was answered; if not, poll_progress() backs off
  std::vector<std::function<void(int64_t)>> progress_waiters_;
};

}  // namespace fairlead::ctl
