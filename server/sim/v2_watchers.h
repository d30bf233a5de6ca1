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
  void calm() { calm_ = true; }        // from now on, watchers switch members only if theirs is not serving
  void go_back();                      // restarts the last watcher at the first index
  bool quiet_since(Nanos time) const;  // all watchers are waiting and have received nothing since `time`
  void note_the_end();

 private:
  struct Watcher {
    explicit Watcher(io::Net* net) : connection(net) {}
    Connection connection;
    Request request;  // the next request
    size_t member = 0;
    bool stays = false;
    Watch* watch = nullptr;  // the open watch
    io::sim::Life life;      // identifies the server process that it connected to
    Nanos received_at = kNever;
  };

  void open(Watcher& watcher);
  void progress(Watcher& watcher, Response& response, bool over);
  void take_events(Watcher& watcher, Response& response);
  void take_error(Watcher& watcher, const Response& response);
  void open_later(Watcher& watcher, bool elsewhere);
  void leave(Watcher& watcher);
  void tend();
  void print_trace(const Watcher& watcher, const std::string& what) const;

  Context context_;
  io::sim::Prng prng_;
  std::deque<Watcher> watchers_;
  bool calm_ = false;
};

}  // namespace fairlead::sim::v2
