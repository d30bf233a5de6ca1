#include "server/node/history_guard.h"

#include <algorithm>
#include <string_view>

#include "base/codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "server/peer/wire_text.h"

namespace fairlead::node {
namespace {
constexpr uint64_t kNamedWithin = 16;  // kEntryTerm is among this many first entries of a term
}

void HistoryGuard::start() {
  peer_calls_.set_handler(kCallOtherHistory, [this](const PeerCall& call, std::string_view difference) {
    if ((contradicts(call.from) || replica_.start_guard->stale(call.from)) && !is_confirmed_leader())
      exit_diverged(call.from, peer::from_wire_text(std::string(difference)));
  });
}

void HistoryGuard::set_difference(MemberId peer, const std::optional<std::string>& difference) {
  if (difference && !PLANTED(kHistoryIgnored))
    contradictions_[peer] = *difference;
  else
    contradictions_.erase(peer);
}

// Raft does not compare entries that both sides have committed. If they differ, a majority has lost data.
bool HistoryGuard::contradicts(const raft::Message& message) {
  const auto* append = std::get_if<raft::Append>(&message.body);
  if (!append || append->prev_index >= replica_.raft->commit() || message.term < replica_.raft->term()) return false;
  if (PLANTED(kHistoryIgnored)) return false;
  auto differs = [this](Index index, Term term) {
    std::optional<Term> own = index <= replica_.raft->commit() ? replica_.raft->term_at(index) : std::nullopt;
    return own && *own != term;
  };
  Index at;
  if (differs(append->prev_index, append->prev_term)) at = append->prev_index;
  for (const raft::Entry& entry : append->entries)
    if (!at && differs(entry.index, entry.term)) at = entry.index;
  if (!at) return false;
  if (append->commit >= at)
    exit_diverged(message.from, "Raft entry " + std::to_string(at.value) + " has a different term on the leader");
  return true;
}

// Proposes the entry that identifies a new leader, ahead of all other proposals.
void HistoryGuard::propose_term_leader() {
  if (replica_.state().feature_level() < state::kLevelIdentity || replica_.stopping) return;
  std::string payload;
  put_fixed(payload, replica_.start_guard->current().random);
  proposals_.propose_first(state::kEntryTerm, payload);
}

// Includes the terms of unapplied entries, which make up most of the log after a restart.
state::History HistoryGuard::history() const {
  state::History history{replica_.state().applied(), replica_.state().terms().terms()};
  const raft::LogView& log = replica_.raft->log();
  for (Index at = std::max(replica_.state().applied() + 1, log.memory_first()); at <= log.last_index();) {
    const Index end = log.last_with_term_at_most(log.last_index(), *log.term_at(at));
    for (const raft::Entry& entry : log.slice(at, std::min(at + kNamedWithin, end), SIZE_MAX)) {
      std::optional<state::Envelope> envelope = state::envelope_if(state::kEntryTerm, entry);
      if (!envelope) continue;
      Reader in(envelope->payload);
      history.terms.push_back({entry.term, at, envelope->proposer, in.fixed<uint64_t>()});
      break;
    }
    at = end + 1;
  }
  if (history.terms.size() > state::kTermsMax)
    history.terms.erase(history.terms.begin(), history.terms.end() - state::kTermsMax);
  return history;
}

std::optional<std::string> HistoryGuard::overruled(const state::History& remote, bool published) const {
  state::History local = history();
  const raft::Raft& raft = *replica_.raft;
  // The leader commits the entries that a follower has acknowledged before the follower learns of it.
  const bool may_have_committed = raft.leader() && !replica_.start_guard->stale() && !local.terms.empty() &&
                                  local.terms.back().term == raft.term() && !remote.terms.empty() &&
                                  remote.terms.back().term < raft.term();
  if (may_have_committed) local.applied = raft.log().last_index();
  if (!published && !may_have_committed) return std::nullopt;
  return state::TermHistory::overruled(local, remote);
}

// A leader that has committed an entry in its own term has the support of a majority.
bool HistoryGuard::is_confirmed_leader() const {
  return replica_.raft->is_leader() && replica_.state().applied_term() == replica_.raft->term();
}

// A single follower cannot make a leader exit. A leader with a majority makes diverged members exit.
void HistoryGuard::tick() {
  if (contradictions_.empty() || !is_confirmed_leader()) return;
  for (const auto& [id, difference] : contradictions_) {
    if (!replica_.transport->connected(id)) continue;
    replica_.logger().error("a member's Raft log has diverged from the cluster's; asking that member to exit",
                            {{"remote-peer-id", hex(id.value)}, {"difference", difference}});
    peer_calls_.notify(id, kCallOtherHistory, peer::to_wire_text(difference));
  }
}

void HistoryGuard::exit_diverged(MemberId by, const std::string& difference) {
  replica_.fatal(failed_precondition(
      "the data of member " + hex(replica_.id().value) + " contradicts that of the cluster led by " + hex(by.value) +
      " (as the leader reports it: " + difference +
      "): a member with a stale data directory was part of a quorum while this member was down. " +
      replica_.config.data_dir +
      " is unchanged and may contain writes that no other member has. To read them, start an isolated copy with "
      "--force-new-cluster; then remove this member and add it again with an empty directory"));
}

}  // namespace fairlead::node
