// Copies a source's change stream to a standby. The standby stores the position, so a replicator has no durable state.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "ctl/replication/standby/target.h"
#include "ctl/stream/position.h"
#include "ctl/stream/source.h"

namespace fairlead::replicator {

class Replicator {
 public:
  struct Options {
    // The source's users replace the target's. If this is set, the replicator has no other way to authenticate there, and
    // does not copy users that would lock it out. An empty name stands for its certificate.
    std::optional<std::string> target_user = {};
    // The commands that errors suggest for two primaries.
    std::string demote_source = "replicate --fence-only";
    std::string demote_target = "replicate --fence-only, with --from and --to swapped";
  };
  Replicator(Environment& env, Source& source, Connection& target, Options options)
      : env_(env), source_(source), target_(target, env.random()), options_(std::move(options)) {}

  // Runs until the target is promoted, or until an error that a retry cannot fix. It waits while another replicator works.
  // It demotes the source only if it has itself seen the target follow that source and then be promoted by force. So a
  // command that a service manager starts again never takes a cluster out of service.
  Status run();
  // Takes over from any other replicator, and copies up to the next consistent point. It does not retry.
  Status catch_up();
  // Waits until both clusters respond, and demotes the source if a forced promotion of the target has replaced it.
  Status fence();
  // Checks that the target can follow the source, without changing either.
  Status check();
  const ClusterStatus& target() const { return target_.status(); }

 private:
  Status run_once();
  Result<bool> fence_after_forced_promotion();
  Status wait_for_other_replicator();
  Status read_source();
  Status demote_source();
  Status check_not_promoted() const;
  Status check_source_has_timeline() const;
  Status check_pair();
  Status follow(RoleRequest::Action action, bool dry_run = false);
  Status attach_and_copy(bool until_consistent);
  Status copy_from(int64_t revision, bool until_consistent);
  Status consume(const Chunk& chunk);
  Status skip_known_records(std::string_view& records);
  Status delete_missing_keys();
  Status check_access(const Chunk& chunk) const;
  Status send_pending(const Chunk& chunk);
  Status send(state::Batch batch);
  Status heartbeat();
  void log_progress();

  Environment& env_;
  Source& source_;
  Target target_;
  const Options options_;
  ClusterStatus source_status_;
  uint64_t followed_ = 0;  // the timeline on which the target was last seen as a standby
  bool warned_of_quota_ = false;
  bool warned_of_demotion_ = false;
  // How long another replicator must be inactive. It grows, so that two slow ones do not keep displacing each other.
  Backoff<int64_t> takeover_ms_{2000, 16'000};

  // The state of one stream.
  Position start_;                         // the target's, when it began
  std::optional<KeyRevisions> survivors_;  // while seeding starts: the keys up to that revision that the source retains
  std::string pending_;                    // records that are not yet sent
  std::deque<std::pair<int64_t, int64_t>> source_times_;  // revisions of the source, and when it had them
  int64_t sent_at_ = 0;
  int64_t logged_at_ = 0;
};

}  // namespace fairlead::replicator
