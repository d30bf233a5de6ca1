// The members of a new cluster meet at a token: a server registers, and waits until all places are taken.
//
// Every decision follows from a whole, linearizable listing (places.h). A change, a failure and kWaitingInterval of
// silence all lead to a new one. So a lost answer, a missed event and a restart need no handling of their own.
//
// It says that it waits once per kWaitingInterval. A service that does not answer is asked again after 2, 4, ...
// kBackoffMax seconds, for as long as it takes, with a log line each time.
// Threads: the loop, before the node starts.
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
constexpr io::Nanos kIdleWaitMin = io::kSecond;  // for a service that ends waits without a change

class Rendezvous {
 public:
  // Without a candidate nothing is registered: for a proxy.
  // `done` runs once, on the loop, never inside this call; not after the object is gone.
  Rendezvous(const io::World& world, std::unique_ptr<Registry> registry, std::optional<Candidate> candidate,
             PeersFound done);
  ~Rendezvous();
  Rendezvous(const Rendezvous&) = delete;
  Rendezvous& operator=(const Rendezvous&) = delete;

  // After `done`: the name of the first server to register, if the size was written again since. It may have founded a
  // cluster of the earlier size. Otherwise empty.
  const std::string& possible_founder() const { return possible_founder_; }

 private:
  enum class Step { kRead, kRegister, kWait };

  void begin();
  void read();
  Status decide(const Listing& listing);
  Status register_self();
  void registered(const Status& status, bool first_attempt);
  void wait(const Places& places, uint64_t index);
  void log_new_entries(const Places& places);
  void succeeded(Step step);
  void failed(Step step, const Status& why);
  void at(io::Nanos time, std::function<void()> action);
  void finish(Result<PeerMap> result);

  io::World world_;
  std::unique_ptr<Registry> registry_;
  std::optional<Candidate> candidate_;
  std::optional<Claim> claim_;
  PeersFound done_;
  std::string possible_founder_;
  std::optional<std::vector<Entry>> seen_;  // in the last listing
  bool registered_ = false;                 // the service has confirmed the own entry
  Status refusal_;                          // of the registration; the next listing may tell more
  Step failed_step_ = Step::kRead;
  size_t failures_ = 0;  // since that step last succeeded
  io::Nanos wait_began_ = 0;
  std::optional<io::Nanos> waiting_logged_;
  io::TimerId timer_ = 0;
};

}  // namespace fairlead::discovery
