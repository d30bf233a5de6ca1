// The state of an early election, which a follower starts or joins when its connection to the leader is closed
// (docs/decisions/0030-fast-failover.md). It decides when to campaign and whose pre-vote to grant, and limits the rate.
// Raft's safety does not depend on it. If an early election fails, the election timeout still applies.
//
// Units: a step is a fraction of a tick. Steps are counted only while a failover is active.
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"

namespace fairlead::raft {

constexpr uint32_t kFailoverStepsPerTick = 20;
// A member takes part in kFailoverBurst early elections in a row, then in one per kFailoverTimeouts election timeouts.
constexpr uint32_t kFailoverBurst = 3;
constexpr uint32_t kFailoverTimeouts = 2;

struct FailoverStats {
  uint64_t started = 0;
  uint64_t elections = 0;  // failovers during which the term increased
  uint64_t limited = 0;    // closed or refused connections that were ignored because of the rate limit
};

struct Candidacy {
  MemberId id;
  Term last_term;
  Index last_index;

  // The more up-to-date log comes first, then the lower ID.
  bool precedes(const Candidacy& other) const;
};

class Failover {
 public:
  explicit Failover(uint32_t election_ticks) : period_ticks_(kFailoverTimeouts * election_ticks) {}

  bool begin(MemberId leader);  // returns false if the rate limit is reached
  void end() { attempt_ = {}; }
  void tick();
  void on_new_term();

  // Schedules campaigns. `rank` is the number of members that go first.
  void schedule(const Candidacy& self, uint32_t rank);
  void step();
  // Returns whether a campaign is due. If so, it schedules the next one with exponential backoff.
  bool take_due_campaign();
  // Returns whether to grant a pre-vote. Granting one cancels this member's own campaigns.
  bool support(const Candidacy& candidate);

  bool active() const { return attempt_.ticks_left > 0; }
  MemberId suspect() const { return attempt_.suspect; }  // the disconnected leader; 0 once its term is over
  MemberId preferred() const { return attempt_.best ? attempt_.best->id : MemberId(); }
  const FailoverStats& stats() const { return stats_; }

 private:
  struct Attempt {
    MemberId suspect;
    uint32_t ticks_left = 0;
    std::optional<Candidacy> best;       // in this term, including this member
    std::optional<uint32_t> wait_steps;  // until this member's next campaign
    uint32_t rank = 0;
    uint32_t backoff_steps = 0;
  };

  uint32_t period_ticks_;
  uint32_t debt_ticks_ = 0;  // a leaky bucket: each early election adds one period
  Attempt attempt_;
  FailoverStats stats_;
};

}  // namespace fairlead::raft
