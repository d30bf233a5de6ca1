// Simulated v2 watchers over HTTP. Each member has one streaming watcher of the entire tree, which stays connected
// while the member is partitioned or receives a snapshot. The others poll or stream a subtree and move between members.
// Each resumes with the waitIndex after its last event.
#pragma once

#include <deque>

#include "server/sim/v2_clients.h"

namespace fairlead::sim::v2 {

class Watchers {
 public:
  Watchers(const Context& context, io::sim::Prng prng);

  void start();
  void on_faults_stopped() { faults_stopped_ = true; }  // watchers then leave only members that are not serving
  void rewind();                                        // restarts the last watcher at the first index
  bool quiet_since(Nanos time) const;  // all watchers are waiting and have received nothing since `time`
  void mark_open_watches();            // sets Watch::open_at_end

 private:
  struct Watcher {
    explicit Watcher(io::Net* net) : connection(net) {}
    Connection connection;
    Request request;  // the next request
    size_t member = 0;
    bool stays = false;      // never moves to another member
    Watch* watch = nullptr;  // the open watch
    io::sim::Life life;      // identifies the server process that it connected to
    Nanos received_at = kNever;
  };

  void open(Watcher& watcher);
  void progress(Watcher& watcher, Response& response, bool finished);
  void record_events(Watcher& watcher, Response& response);
  void record_error(Watcher& watcher, const Response& response);
  void open_later(Watcher& watcher, bool elsewhere);
  void reconnect(Watcher& watcher);
  void check_connections();  // periodically reconnects watchers, at random or if their server has exited
  void print_trace(const Watcher& watcher, const std::string& what) const;

  Context context_;
  io::sim::Prng prng_;
  std::deque<Watcher> watchers_;
  bool faults_stopped_ = false;
};

}  // namespace fairlead::sim::v2
