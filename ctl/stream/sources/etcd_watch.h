// Watches all keys of etcd on a thread of its own, and buffers the events in a temporary file. So a compaction does not
// cancel the watch while the standby is being seeded or is slow.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

#include "ctl/stream/source.h"
#include "ctl/stream/sources/connection.h"
#include "ctl/stream/sources/spool.h"
#include "server/mvcc/record.h"

namespace fairlead::ctl {

constexpr uint64_t kWatchBufferBytesMax = uint64_t{4} << 30;  // The watch ends at this size, and is opened again later.

class EtcdWatch {
 public:
  EtcdWatch(GrpcConnection& connection, int64_t from);
  ~EtcdWatch();
  EtcdWatch(const EtcdWatch&) = delete;
  EtcdWatch& operator=(const EtcdWatch&) = delete;

  // Waits briefly for `revision`, and returns the next buffered records. Fails only after all of them were returned.
  Result<replicator::Chunk> take(int64_t revision);

 private:
  struct Piece {
    uint64_t bytes = 0;
    int64_t complete_revision = 0;
  };
  Status receive(const std::shared_ptr<grpc::Channel>& channel, int64_t from);
  Status buffer(const pb::WatchResponse& response, mvcc::Position& last);

  grpc::ClientContext context_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Spool spool_;
  std::deque<Piece> pieces_;
  uint64_t taken_bytes_ = 0;
  int64_t taken_revision_;
  int64_t received_revision_;
  Status error_;
  std::thread thread_;
};

}  // namespace fairlead::ctl
