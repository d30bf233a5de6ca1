// Tracks the stored objects and writes them as kube-apiserver does. Writes to one object wait for each other, and the
// wait counts as latency. `scheduled` is the time from monotonic_nanos() at which a write was due.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "bench/kubernetes/kubernetes_connections.h"
#include "bench/kubernetes/kubernetes_objects.h"

namespace fairlead::bench {

class ObjectWriter {
 public:
  ObjectWriter(ApiConnections& connections, const Workload& workload, Observations& seen);

  // These steps adapt the data of an earlier run to the workload. Each needs the requests of the previous one to be done.
  void read_keys();
  void prepare_leases();
  // Creates one missing object or deletes one surplus object. Returns false if there is none.
  bool resize_step();
  // Returns whether objects were deleted.
  bool finish_resize();

  // Updates the objects of a type in rotation.
  void update(size_t type, int64_t scheduled);
  // Sends the next write of a pod start, which deletes a random pod, creates one and updates it five times.
  void write_pod(int64_t scheduled);
  void create_event(int64_t scheduled);
  // Revokes the oldest lease of events, as the leader does when it expires. Returns false if all leases are in use.
  bool expire_lease();

  size_t open_writes() const { return writes_.size() - unused_.size(); }
  // The sorted revisions of the acknowledged writes since finish_resize().
  const std::vector<int64_t>& acknowledged(size_t type);

 private:
  struct Write final : net::ClientCallHandler {
    void on_message(net::ClientCall&, Bytes message) override { response = std::move(message); }
    void on_end(net::ClientCall&, const Status& status) override { writer->on_response(*this, status); }

    ObjectWriter* writer = nullptr;
    size_t type = 0;
    uint64_t index = 0;  // into Table::objects, or the ID of an event
    bool remove = false;
    int64_t scheduled = 0;
    int attempts = 0;
    Write* next = nullptr;  // waits for this write
    Bytes response;
  };
  struct Object {
    uint64_t id = 0;
    int64_t revision = 0;  // 0 if the key does not exist
    Write* last_write = nullptr;
  };
  struct Table {
    std::vector<Object> objects;
    std::vector<int64_t> acknowledged;
    uint64_t next_id = 0, writes = 0, removed = 0;
  };

  void read_page(size_t type, std::string_view from);
  void grant(uint64_t lease);
  void submit(size_t type, uint64_t index, bool remove, int64_t scheduled);
  void send(Write& write);
  void on_response(Write& write, const Status& status);
  void complete(Write& write);

  ApiConnections& connections_;
  const Workload& workload_;
  Observations& seen_;
  Random random_;
  TxnEncoder encoder_;
  std::array<Table, kResourceTypes> tables_;
  std::vector<uint64_t> starting_pods_;  // indexes of objects
  std::map<uint64_t, uint64_t> events_by_lease_;
  uint64_t events_ = 0, conflicts_ = 0;
  std::deque<Write> writes_;
  std::vector<Write*> unused_;
};

}  // namespace fairlead::bench
