#include "server/node/member_replacer.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "base/text.h"
#include "server/state/replacement.h"

namespace fairlead::node {
namespace {
constexpr int kTimeoutsBetweenTransfers = 5;  // election timeouts; writes pause during a transfer
constexpr io::Nanos kLogInterval = 30 * io::kSecond;
}  // namespace

void MemberReplacer::tick() {
  const std::optional<state::Replacement>& replacement = replica_.state().change_log().replacement;
  if (!replacement || !replica_.raft->is_leader() || replica_.stopping || submitted_) return;
  if (PLANTED(kReplacementForgotten) && !replica_.is_first_start()) return;
  if (replica_.now() >= round_ends_) {
    round_index_ = replica_.raft->commit();
    round_ends_ = replica_.now() + replica_.config.election_timeout;
  }
  const state::LeaderView view{replica_.id(), [this](MemberId id) { return replica_.transport->connected(id); },
                               [this](MemberId id) { return in_sync(id); }};
  state::ReplacementStep step = state::next_step(replica_.state().members(), *replacement, view);
  switch (step.kind) {
    case state::ReplacementStep::Kind::kWait:
      return log_wait(step.reason);
    case state::ReplacementStep::Kind::kTransferLeader:
      return transfer_leader();
    case state::ReplacementStep::Kind::kChange:
      return submit(std::move(step.change));
  }
}

bool MemberReplacer::in_sync(MemberId id) const {
  if (!replica_.transport->connected(id) || replica_.state().alarms().all().contains({id, state::AlarmType::kCorrupt}))
    return false;
  const std::vector<raft::MemberProgress> all = replica_.raft->progress();
  return std::any_of(all.begin(), all.end(), [&](const raft::MemberProgress& p) {
    return p.id == id && p.active && !p.lost && p.match >= round_index_;
  });
}

void MemberReplacer::transfer_leader() {
  const MemberId to = replica_.raft->transfer_candidate();
  if (replica_.now() < next_transfer_ || !to || !replica_.raft->transfer_leader(to).is_ok()) return;
  next_transfer_ = replica_.now() + kTimeoutsBetweenTransfers * replica_.config.election_timeout;
  replica_.logger().info("this member is being replaced: transferring leadership",
                         {{"to", hex(to.value)}, {"to-name", replica_.name_of(to)}});
}

// The short deadline prevents acting on an outdated decision.
void MemberReplacer::submit(state::MemberChange change) {
  submitted_ = true;
  changes_.change(std::move(change), replica_.now() + replica_.config.election_timeout,
                  [this](const Status& status, const state::MemberChange*) {
                    submitted_ = false;
                    if (!status.is_ok()) log_wait(status.message());
                  });
}

void MemberReplacer::log_wait(std::string_view reason) {
  const std::optional<state::Replacement>& replacement = replica_.state().change_log().replacement;
  if (!replacement || replica_.now() < next_log_) return;
  next_log_ = replica_.now() + kLogInterval;
  replica_.logger().info("member replacement is waiting", {{"member-id", hex(replacement->replaced.value)},
                                                           {"new-member-id", hex(replacement->successor.value)},
                                                           {"reason", reason}});
}

}  // namespace fairlead::node
