// What holds for every call, whatever its method. A learner or a fenced member serves only some methods. Versions of
// clients are counted. Who asked for a leader gets an error where there is none (metadata "hasleader", clientv3's
// WithRequireLeader). Open streams are checked again once in each election timeout.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "server/io/io.h"
#include "server/net/call.h"
#include "server/node/node.h"

namespace fairlead::api {

constexpr size_t kClientVersionsMax = 64;  // of each kind of call; further and longer ones count as "other"
constexpr size_t kClientVersionBytesMax = 64;

// Calls by kind and the version that clients say they speak (etcd_server_client_requests_total).
struct ClientVersion {
  bool unary = false;
  std::string version;
  uint64_t calls = 0;
};

// Whether the alarm CORRUPT names this member (state/alarm.h).
bool is_fenced(const node::Node& node);

class Admission {
 public:
  Admission(const io::World& world, const node::Node& node);
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;
  ~Admission();

  // Asked by the router before each call. `request` is null for a stream.
  Status admit(net::ServerCall& call, const Bytes* request);
  const std::vector<ClientVersion>& client_versions() const { return client_versions_; }

 private:
  struct OpenStream {
    net::CallRef call;
    bool needs_leader = false;  // ended where there is none
  };

  // A learner serves Range (serializable), Status and Snapshot only.
  Status served_here(std::string_view path) const;
  void count_client_version(bool unary, std::string_view version);
  void end_streams(const Status& why, const std::function<bool(const OpenStream&)>& which);
  void schedule_check();

  io::World world_;
  const node::Node& node_;
  std::vector<ClientVersion> client_versions_;
  std::vector<OpenStream> streams_;  // ended ones are dropped at the next check
  size_t streams_prune_at_ = 0;
  int checks_without_leader_ = 0;
  io::TimerId timer_ = 0;
};

}  // namespace fairlead::api
