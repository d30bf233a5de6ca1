#include "server/node/timelines.h"

#include <cstdlib>
#include <utility>

namespace fairlead::node {

Branch Timelines::new_branch(Origin origin) const {
  return {.id = replica_.world.random->next() | 1, .origin = origin, .began_ms = replica_.world.loop->wall_ms()};
}

// The entry directly follows the one that raises the feature level, so that clients do not see one without the other.
void Timelines::start_if_missing() {
  const state::State& state = replica_.state();
  if (state.provenance().timeline() != 0 || proposed_ || !replica_.raft->is_leader() || replica_.stopping ||
      std::max(state.feature_level(), versions_.proposed_level()) < state::kLevelAncestry)
    return;
  state::Provenance provenance = state.provenance();
  const bool created = replica_.is_first_start() && replica_.config.initial_cluster_new;
  const Branch branch = new_branch(created ? Origin::kCreated : Origin::kUnknown);
  if (provenance.ancestry.empty()) provenance.ancestry = {branch};
  provenance.ancestry.own().id = branch.id;
  // A new cluster may have served, and been backed up, for a long time before its last member raised the feature level.
  provenance.ancestry.own().began_ms = created ? started_ms_ : branch.began_ms;
  proposed_ = true;
  proposals_.propose_entry(state::kEntryTimeline, state::encode_provenance(provenance), OnFollower::kFail,
                           [this](const Status&, const mvcc::ApplyResult*) { proposed_ = false; });
}

void Timelines::branch_after_quorum_recovery() {
  if (std::exchange(recovered_, true) || versions_.required_level() < state::kLevelAncestry) return;
  proposals_.propose_first(state::kEntryRecovery, Ancestry{new_branch(Origin::kQuorumRecovery)}.encode());
}

void Timelines::note_reader(const std::string& name) {
  constexpr int64_t kRefreshMs = 20'000;
  const state::State& state = replica_.state();
  if (name.empty() || state.feature_level() < state::kLevelAncestry || !state.replication().primary() ||
      replica_.now() < next_reader_at_)
    return;
  const int64_t now_ms = replica_.world.loop->wall_ms();
  const auto known = state.readers().find(name);
  if (known != state.readers().end() && std::abs(now_ms - known->second) < kRefreshMs) return;
  next_reader_at_ = replica_.now() + io::kSecond;
  proposals_.propose_entry(state::kEntryReaders, state::encode_readers({{name, now_ms}}), OnFollower::kForward,
                           [](const Status&, const mvcc::ApplyResult*) {});
}

state::Readers Timelines::recent_readers() const {
  state::Readers readers = replica_.state().readers();
  const int64_t oldest_ms = replica_.world.loop->wall_ms() - state::kReaderRetentionMs;
  std::erase_if(readers, [&](const auto& reader) { return reader.second < oldest_ms; });
  return readers;
}

}  // namespace fairlead::node
