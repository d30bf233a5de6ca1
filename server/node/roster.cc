#include "server/node/roster.h"

#include <optional>

#include "base/planted.h"

namespace fairlead::node {
namespace {

// Returns the membership change in an entry, if it has one.
std::optional<state::MemberChange> change_in(const raft::Entry& entry) {
  Bytes envelope_bytes = entry.data;
  if (entry.type == raft::EntryType::kConfig) {
    Result<raft::ConfigEntry> config = raft::ConfigEntry::decode(entry.data);
    if (!config.is_ok()) return std::nullopt;
    envelope_bytes = config->context;
  } else if (entry.type != raft::EntryType::kNormal || entry.data.empty() ||
             static_cast<uint8_t>(entry.data.data()[0]) != state::kEntryMembers) {
    return std::nullopt;
  }
  Result<state::Envelope> envelope = state::decode_envelope(envelope_bytes.view());
  if (!envelope.is_ok() || envelope->kind != state::kEntryMembers) return std::nullopt;
  Result<state::MemberChange> change = state::decode_change(envelope->payload);
  if (!change.is_ok()) return std::nullopt;
  return *std::move(change);
}

}  // namespace

// Raft counts a new member as soon as the change is in the log, so it must be connected before the change is applied.
// After a restart, its vote may be needed to establish that the change was committed.
void Roster::on_appended(const raft::Entry& entry) {
  std::optional<state::MemberChange> change = change_in(entry);
  if (!change) return;
  pending_[entry.index] = *std::move(change);
  connect();
}

void Roster::on_change_applied() {
  if (!PLANTED(kPendingChangeStays)) pending_.erase(replica_.state().applied());
  connect();
}

void Roster::on_state_replaced() {
  drop(replica_.raft->last_index() + 1, replica_.state().applied());
  connect();
}

void Roster::drop(Index from, Index upto) {
  bool dropped = std::erase_if(pending_, [&](const auto& c) { return c.first >= from || c.first <= upto; }) > 0;
  if (dropped) connect();
}

state::MemberMap Roster::members_to_come() const {
  state::MemberMap out = replica_.state().members();
  for (const auto& [index, change] : pending_) {
    if (change.kind != state::MemberChange::Kind::kAdd || out.contains(change.id)) continue;
    state::Member& fresh = out[change.id];
    fresh.id = change.id;
    fresh.peer_urls = change.peer_urls;
    fresh.is_learner = change.is_learner;
  }
  return out;
}

// Connects to all members and disconnects other peers. A peer that is still needed reconnects.
void Roster::connect() {
  if (!replica_.transport) return;
  state::MemberMap all = members_to_come();
  for (const auto& [id, member] : all)
    if (id != replica_.id()) replica_.transport->set_peer(id, state::addresses_of(member.peer_urls));
  for (MemberId id : replica_.transport->peers())
    if (!all.contains(id) && !PLANTED(kRemovedCounts)) replica_.transport->remove_peer(id);
}

}  // namespace fairlead::node
