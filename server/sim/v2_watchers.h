// Simulates clients that watch etcd's v2 API over HTTP in fault injection tests. Each member has one streaming watcher
// of all keys, which stays connected while the member is partitioned or receives a snapshot. The other watchers poll or
// stream a subtree and move between members. Each resumes with the waitIndex after its last event.
#pragma once

#include <deque>

#include "server/sim/v2_clients.h"

namespace fairlead::sim::v2 {

class Watchers {
 public:
  Watchers(const Context& context, io::sim::Prng prng);

  void start();
  void on_faults_stopped() { faults_stopped_ = true; }  // from now on, watchers stay on any member that is serving
  void rewind();                                        // makes one watcher request all events from the beginning
  bool quiet_since(Nanos time) const;  // all watchers are waiting and have received nothing since `time`
  void mark_open_watches();            // records which watches are still open at the end of the test

 private:
  struct Watcher {
    explicit Watcher(io::Net* net) : connection(net) {}
    Connection connection;
    Request request;  // the next request
    size_t member = 0;
    bool stays = false;      // never moves to another member
    Watch* watch = nullptr;  // the record of what the open watch has received, for later checks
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
