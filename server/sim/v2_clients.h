// Simulated v2 clients that read and write a small tree. Each sends one request at a time on its own connection, and
// records the request and the response. Every written value is unique ("v<op id>").
#pragma once

#include <deque>
#include <map>
#include <string>

#include "server/sim/cluster.h"
#include "server/sim/v2_connection.h"
#include "server/sim/v2_witness.h"

namespace fairlead::sim::v2 {

constexpr int64_t kTtlMax = 8;  // seconds

// The state that clients and watchers share.
struct Context {
  Cluster* cluster = nullptr;
  Counters* counters = nullptr;
  Evidence* evidence = nullptr;  // the recorded history, for the checker
  io::Net* net = nullptr;        // the client host's network
  ReportFailure fail;
  bool trace = false;
};

std::string random_file(io::sim::Prng& prng);
std::string random_directory(io::sim::Prng& prng);

class Clients {
 public:
  Clients(const Context& context, io::sim::Prng prng);

  void start();
  void stop() { running_ = false; }  // no new operations, except those of a burst
  void burst();                      // quickly writes more changes than the v2 event history keeps for watchers
  bool idle() const;
  // Sends one request for the checks that end a simulation. Wait for its response before sending another.
  Op& probe(size_t member, Request request);

 private:
  struct Client {
    explicit Client(io::Net* net) : connection(net) {}
    Connection connection;
    size_t member = 0;
    Op* op = nullptr;  // the operation in flight
  };

  bool bursting() const { return context_.evidence->last_index() < burst_until_; }
  void schedule_next(Client& client, bool at_once);
  Request choose();
  void choose_file_write(Request& request);
  void choose_directory_write(Request& request);
  void add_condition(Request& request);
  std::string new_value();
  Op& send_request(Client& client, Request request, Nanos timeout);
  void record_response(Op& op, const Response& response) const;
  void finish(Client& client);

  Context context_;
  io::sim::Prng prng_;
  Nanos think_time_;  // the scale of the delay between a client's requests
  Nanos timeout_;
  std::deque<Client> clients_;
  Client prober_;                          // used by probe()
  std::map<std::string, Node> last_seen_;  // nodes last seen by any client, used for conditions
  uint64_t burst_until_ = 0;               // the v2 index (X-Etcd-Index) at which the burst stops
  bool running_ = false;
};

}  // namespace fairlead::sim::v2
