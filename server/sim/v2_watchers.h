// Watchers of the v2 API, over HTTP. One stream of the whole tree stays with each member, also while that is cut off
// and gets a snapshot. The others poll or stream a part of the tree and move between members. Each goes on with
// waitIndex after the last event that it saw.
#pragma once

#include <deque>

#include "server/sim/v2_clients.h"

namespace fairlead::sim::v2 {

class Watchers {
 public:
  Watchers(const Scene& scene, io::sim::Prng prng);

  void start();
  void calm() { calm_ = true; }        // nobody leaves a member that serves, and nobody insists on one that does not
  void go_back();                      // the last watcher begins anew, at the first index
  bool quiet_since(Nanos time) const;  // all are waiting, and have heard nothing since then
  void note_the_end();

 private:
  struct Watcher {
    explicit Watcher(io::Net* net) : connection(net) {}
    Connection connection;
    Request request;  // the next one
    size_t member = 0;
    bool stays = false;
    Watch* watch = nullptr;  // that is open
    io::sim::Life life;      // of the process that it asked
    Nanos heard_at = kNever;
  };

  void open(Watcher& watcher);
  void progress(Watcher& watcher, Response& response, bool over);
  void take_events(Watcher& watcher, Response& response);
  void take_error(Watcher& watcher, const Response& response);
  void open_later(Watcher& watcher, bool elsewhere);
  void leave(Watcher& watcher);
  void tend();
  void say(const Watcher& watcher, const std::string& what) const;

  Scene scene_;
  io::sim::Prng prng_;
  std::deque<Watcher> watchers_;
  bool calm_ = false;
};

}  // namespace fairlead::sim::v2
