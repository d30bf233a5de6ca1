// Copies a source's change stream to a standby. The standby stores the position, so a replicator has no durable state.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "server/replicator/source.h"
#include "server/replicator/target.h"

namespace fairlead::replicator {

class Replicator {
 public:
  // The source's users replace the target's. If `target_user` is set, the replicator has no other way to authenticate
  // there, and does not copy users that would lock it out. An empty name stands for its certificate.
  Replicator(Environment& env, Source& source, Connection& target, std::optional<std::string> target_user = {})
      : env_(env), source_(source), target_(target, env.random()), target_user_(std::move(target_user)) {}

  // Runs until the target is promoted, or until an error that a retry cannot fix. It waits while another replicator works.
  Status run();
  // Takes over from any other replicator, and copies up to the next consistent point. It does not retry.
  Status catch_up();
  // Waits until both clusters respond, and demotes one if a forced promotion of the other has replaced it.
  Status fence();
  // Checks that the target can follow the source, without changing either.
  Status check();
  const ClusterStatus& target() const { return target_.status(); }

 private:
  Status run_once();
  Status wait_for_other_replicator();
  Status demote_if_superseded();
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
  const std::optional<std::string> target_user_;
  ClusterStatus source_status_;
  bool attached_before_ = false;
  bool warned_of_quota_ = false;
  bool warned_of_demotion_ = false;
  int64_t takeover_ms_ = 2000;  // how long another replicator must be inactive

  // The state of one stream.
  int64_t start_revision_ = 0;             // the target's revision when it began
  std::optional<KeyRevisions> survivors_;  // while seeding starts: the keys up to that revision that the source retains
  std::string pending_;                    // records that are not yet sent
  std::deque<std::pair<int64_t, int64_t>> source_times_;  // revisions of the source, and when it had them
  int64_t sent_at_ = 0;
  int64_t logged_at_ = 0;
};

}  // namespace fairlead::replicator
