// Runs token discovery: registers this server and waits until the expected number of members has registered.
//
// Every decision is based on a linearizable read of all registrations (Slots), which is repeated after a change, after
// a failure, and every kWaitingInterval. Lost responses, missed events and restarts thus need no special handling.
//
// It logs once per kWaitingInterval while waiting. Failed requests are logged and retried indefinitely, with
// exponential backoff from 2 seconds to kBackoffMax. Runs on the event loop before the node starts.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/discovery/claim.h"
#include "server/discovery/registry.h"
#include "server/discovery/slots.h"
#include "server/io/io.h"

namespace fairlead::discovery {

constexpr io::Nanos kWaitingInterval = 10 * io::kSecond;
constexpr io::Nanos kBackoffMin = 2 * io::kSecond;
constexpr io::Nanos kBackoffMax = 32 * io::kSecond;
constexpr io::Nanos kIdleWaitMin = io::kSecond;  // the minimum interval between watch requests if nothing changes

class Rendezvous {
 public:
  // `candidate` is the server to register. A proxy only reads the members, so it passes nullopt. `done` runs once. It
  // never runs inside the constructor or after this object is destroyed.
  Rendezvous(const io::World& world, std::unique_ptr<Registry> registry, std::optional<Candidate> candidate,
             PeersFound done);
  ~Rendezvous();
  Rendezvous(const Rendezvous&) = delete;
  Rendezvous& operator=(const Rendezvous&) = delete;

  // Valid after `done`. If the token's cluster size was changed after the first server registered, returns that
  // server's name, because it may have bootstrapped a cluster of the earlier size. Otherwise returns "".
  const std::string& possible_founder() const { return possible_founder_; }

 private:
  enum class Step { kRead, kRegister, kWait };

  void begin();
  void read();
  Status process_listing(const Listing& listing);
  Status register_self();
  void registered(const Status& status, bool first_attempt);
  void wait(const Slots& slots, uint64_t index);
  void log_new_entries(const Slots& slots);
  void succeeded(Step step);
  void failed(Step step, const Status& error);
  void at(io::Nanos time, std::function<void()> action);  // Schedules the next step.
  void finish(Result<PeerMap> result);

  io::World world_;                     // event loop, network, disk and logger
  std::unique_ptr<Registry> registry_;  // the client of the discovery service
  std::optional<Candidate> candidate_;  // this server's name and peer URLs
  std::optional<Claim> claim_;          // a marker file that ties the registration to this data directory
  PeersFound done_;
  std::string possible_founder_;
  std::optional<std::vector<Entry>> seen_;  // the entries of the last listing
  bool registered_ = false;                 // The service has confirmed this server's entry.
  Status register_error_;                   // the last registration's error; reported instead of registering again
  Step failed_step_ = Step::kRead;
  size_t failures_ = 0;  // the number of failures since failed_step_ last succeeded
  io::Nanos wait_began_ = 0;
  std::optional<io::Nanos> waiting_logged_;  // the time of the last "waiting for peers" message
  io::TimerId timer_ = 0;
};

}  // namespace fairlead::discovery
