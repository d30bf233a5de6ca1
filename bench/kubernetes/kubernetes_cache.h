// The watch cache of one API server for one resource type. It keeps only revisions, and checks the events it receives.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "bench/kubernetes/kubernetes_connections.h"

namespace fairlead::bench {

// An API server has to decode what it lists, so it does not read faster than this.
constexpr double kListBytesPerSecond = 200e6;

class WatchCache final : private net::ClientCallHandler {
 public:
  WatchCache(ApiConnections& connections, size_t server, size_t type, Observations& seen)
      : connections_(connections), server_(server), type_(type), seen_(seen) {}

  // Starts to watch after `revision`, without a list.
  void start(int64_t revision);
  // Lists at least `objects_min` objects with RangeStream, and watches from the revision of the list.
  void fill(uint64_t objects_min);
  void stop();
  // Reads the current revision and waits until the watch has reached it.
  void consistent_list(int64_t scheduled);
  // Resumes a broken watch, paces the list and requests progress. Call it every few milliseconds.
  void maintain(int64_t now);
  // Fails the run if the watch skipped one of these sorted revisions.
  void check_for_gaps(const std::vector<int64_t>& acknowledged);

  size_t type() const { return type_; }
  bool ready() const { return state_ == State::kReady; }
  int64_t revision() const { return revision_; }

 private:
  // Event delay counts only in kReady, because an API server does not serve before that.
  enum class State { kStopped, kListing, kCatchingUp, kReady };
  struct WaitingList {
    int64_t revision = 0, scheduled = 0;
  };

  void watch();
  void on_message(net::ClientCall&, Bytes message) override;
  void on_end(net::ClientCall&, const Status& status) override;
  void on_event(std::string_view event, int64_t now);
  void finish_lists(int64_t now);
  void fail(std::string_view what);

  ApiConnections& connections_;
  size_t server_, type_;
  Observations& seen_;
  State state_ = State::kStopped;
  net::ClientCall* call_ = nullptr;
  int64_t start_revision_ = 0, revision_ = 0;
  std::vector<int64_t> received_;
  std::deque<WaitingList> lists_;
  int64_t next_progress_request_ = 0;
  int64_t decoded_at_ = 0;  // when the API server would have decoded all that it has listed
  uint64_t listed_objects_ = 0, objects_min_ = 0;
};

}  // namespace fairlead::bench
