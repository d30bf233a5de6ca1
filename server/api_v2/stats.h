// Serves /v2/stats/self, /v2/stats/leader and /v2/stats/store. docs/v2.md describes each field.
//
// It needs no timer, because it samples Raft and the transport whenever the event loop runs.
// Threads: event loop only.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "server/api_v2/response.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

class Stats {
 public:
  Stats(const io::World& world, node::Node& node);
  ~Stats();
  Stats(const Stats&) = delete;
  Stats& operator=(const Stats&) = delete;

  void serve(const net::HttpRequest& request, Reply reply);

 private:
  struct Flow {  // Raft traffic in one direction
    uint64_t entries = 0;
    uint64_t bytes = 0;
  };
  struct Traffic {
    io::Nanos at = 0;
    Flow received;
    Flow sent;
  };
  // Round-trip times of the pings to one peer, in milliseconds.
  struct Latency {
    uint64_t count = 0;
    double sum = 0;
    double sum_of_squares = 0;
    double current = 0;
    double minimum = 0;
    double maximum = 0;

    void advance(const peer::PeerStats& peer);  // adds the pings since the last call
    std::string json() const;
  };

  void sample_raft();
  void sample_transport();
  std::string self_json() const;
  std::string flow_json(std::string_view direction, const Flow& now, const Flow& before) const;
  std::string leader_json() const;
  std::string store_json() const;

  io::Loop& loop_;
  node::Node& node_;
  int64_t start_time_;  // Unix nanoseconds
  MemberId leader_;
  int64_t leader_start_time_;  // when the leader last changed, in Unix nanoseconds
  io::Nanos leader_since_;     // the same moment on the event loop's clock
  Index last_index_;           // the last Raft log index at the previous sample
  Traffic total_;              // byte counts are updated by sample_transport()
  Traffic newer_;              // a recent sample of total_, which later replaces older_
  Traffic older_;              // rates are computed from the difference between total_ and this sample
  std::map<MemberId, Latency> latencies_;
  uint64_t hook_;  // the ID of the callback that runs in each loop iteration
};

}  // namespace fairlead::api_v2
