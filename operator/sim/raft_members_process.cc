#include "operator/sim/raft_members_process.h"

#include <algorithm>

#include "base/check.h"
#include "base/codec.h"

namespace fairlead::apisim {
namespace {

constexpr uint32_t kElectionTicks = 5;
constexpr int kSnapshotTicks = 3;  // duration of a snapshot transfer
constexpr size_t kLogMax = 256;    // log length that triggers compaction
constexpr size_t kLogKept = 128;   // entries kept; a follower further behind needs a snapshot
constexpr size_t kKindBytes = 1;   // The first byte of an entry is its kind.

enum Kind : uint8_t { kAttributes = 'a', kWrite = 'w', kProbe = 'p', kUpdate = 'u' };

std::string entry_of(Kind kind, std::string_view payload = {}) {
  return std::string(1, static_cast<char>(kind)).append(payload);
}

// Decodes a configuration entry, which the Raft core has validated.
state::MemberChange change_in(const raft::Entry& entry) {
  Result<raft::ConfigEntry> config = raft::ConfigEntry::decode(entry.data);
  CHECK(config.is_ok(), "failed to decode a configuration entry");
  Result<state::MemberChange> change = state::decode_change(config->context.view());
  CHECK(change.is_ok(), "failed to decode the membership change of a configuration entry");
  return *std::move(change);
}

// Decodes a URL update, which does not affect voting.
state::MemberChange update_in(std::string_view payload) {
  Result<state::MemberChange> change = state::decode_change(payload);
  CHECK(change.is_ok(), "failed to decode a member update");
  return *std::move(change);
}

state::Member member_in(std::string_view payload) {
  Result<state::Member> member = state::decode_member(payload);
  CHECK(member.is_ok(), "failed to decode member attributes");
  return *std::move(member);
}

void set_attributes(state::MemberMap& members, const state::Member& published) {
  const auto it = members.find(published.id);
  if (it == members.end()) return;  // removed meanwhile
  it->second.name = published.name;
  it->second.client_urls = published.client_urls;
  it->second.store = published.store;
  it->second.incarnation = published.incarnation;
}

// A client writes the next number when the one before was acknowledged, and the same again when it was not.
void apply_write(ClusterState& s, uint64_t number) {
  if (number <= s.writes) return;
  s.writes_missing += number - s.writes - 1;
  s.writes = number;
}

void apply_entry(ClusterState& s, const raft::Entry& entry) {
  CHECK(entry.index == s.applied + 1, "entries must be applied in order");
  if (entry.type == raft::EntryType::kConfig) {
    const state::MemberChange change = change_in(entry);
    CHECK(state::check_change(s.members, s.removed, change, SIZE_MAX).is_ok(),
          "an invalid membership change was committed");
    state::apply_change({s.members, s.removed, s.changes}, change);
  } else if (entry.type == raft::EntryType::kNormal) {
    const std::string_view payload = entry.data.view().substr(kKindBytes);
    if (entry.data.view()[0] == kAttributes) set_attributes(s.members, member_in(payload));
    if (entry.data.view()[0] == kUpdate) state::apply_change({s.members, s.removed, s.changes}, update_in(payload));
    if (entry.data.view()[0] == kWrite) apply_write(s, Reader(payload).fixed<uint64_t>());
  }
  s.applied = entry.index;
  s.applied_term = entry.term;
}

}  // namespace

ClusterState MemberData::state_with_log() const {
  ClusterState out = state;
  for (size_t i = state.applied - log_start; i < log.size(); ++i) apply_entry(out, log[i]);
  return out;
}

state::MemberMap MemberData::pending_members() const {
  state::MemberMap out = state.members;
  for (size_t i = state.applied - log_start; i < log.size(); ++i) {
    const raft::Entry& entry = log[i];
    if (entry.type == raft::EntryType::kConfig) {
      const state::MemberChange change = change_in(entry);
      if (change.kind != state::ChangeKind::kAdd) continue;
      state::Member& fresh = out[change.id];
      fresh.id = change.id;
      fresh.peer_urls = change.peer_urls;
      fresh.is_learner = change.is_learner;
    } else if (entry.type == raft::EntryType::kNormal && entry.data.view()[0] == kAttributes) {
      set_attributes(out, member_in(entry.data.view().substr(kKindBytes)));
    } else if (entry.type == raft::EntryType::kNormal && entry.data.view()[0] == kUpdate) {
      const state::MemberChange change = update_in(entry.data.view().substr(kKindBytes));
      if (const auto it = out.find(change.id); it != out.end()) it->second.peer_urls = change.peer_urls;
    }
  }
  return out;
}

MemberProcess::MemberProcess(std::shared_ptr<MemberData> data, std::string name, std::vector<std::string> client_urls)
    : data_(std::move(data)), name_(std::move(name)), client_urls_(std::move(client_urls)) {
  ++data_->starts;
  raft::Options options;
  options.id = data_->id;
  options.start_counter = data_->starts;
  options.seed = data_->store.value ^ data_->starts << 32;
  options.election_ticks = kElectionTicks;
  raft::Restored restored;
  restored.hard_state = data_->hard;
  restored.applied = data_->state.applied;
  if (!data_->joining) restored.config = state::configuration_of(data_->state.members);
  restored.log_start = data_->log_start;
  restored.log_start_term = data_->log_start_term;
  restored.entries = data_->log;
  restored.needs_snapshot = data_->joining;
  raft_ = std::make_unique<raft::Raft>(options, std::move(restored));
}

// ---- peers

MemberProcess::HandshakeResult MemberProcess::check_handshake(const MemberData& peer) const {
  const auto make_result = [&peer](const state::MemberMap& members) {
    const auto known = members.find(peer.id);
    if (known == members.end()) return HandshakeResult::kUnknown;
    return known->second.started() && known->second.store != peer.store ? HandshakeResult::kDataLost
                                                                        : HandshakeResult::kAccepted;
  };
  if (peer.cluster != data_->cluster) return HandshakeResult::kUnknown;
  if (std::binary_search(state().removed.begin(), state().removed.end(), peer.id)) return HandshakeResult::kRemoved;
  return raft_->last_index() == state().applied ? make_result(state().members) : make_result(data_->pending_members());
}

void MemberProcess::link(MemberProcess& peer, int64_t now_ms) {
  const auto [it, fresh] = links_.try_emplace(peer.id(), Link{&peer, now_ms});
  if (!fresh && it->second.peer == &peer) return;
  it->second = {&peer, now_ms};
  if (!fresh) raft_->connected(peer.id(), false);
  raft_->connected(peer.id(), true);
}

void MemberProcess::unlink(MemberId peer) {
  if (links_.erase(peer) > 0) raft_->connected(peer, false);
}

std::optional<int64_t> MemberProcess::linked_since_ms(MemberId peer) const {
  const auto it = links_.find(peer);
  return it == links_.end() ? std::nullopt : std::optional(it->second.since_ms);
}

bool MemberProcess::has_quorum() const {
  const raft::Configuration& config = raft_->config();
  const auto met = std::count_if(config.voters.begin(), config.voters.end(),
                                 [this](MemberId voter) { return voter == id() || linked(voter); });
  return !config.voters.empty() && static_cast<size_t>(met) >= config.quorum();
}

MemberProcess* MemberProcess::leader() {
  if (raft_->is_leader()) return this;
  const auto it = links_.find(raft_->leader());
  return it == links_.end() ? nullptr : it->second.peer;
}

// ---- the turn (server/raft/README.md)

bool MemberProcess::turn() {
  if (!raft_->has_ready()) return false;
  raft::Ready ready = raft_->ready();
  store(ready);
  for (raft::Message& message : ready.messages) {
    if (const auto it = links_.find(message.to); it != links_.end()) it->second.peer->raft_->step(std::move(message));
  }
  if (ready.write_seq) raft_->log_durable(ready.write_seq);
  for (const raft::Entries& run : ready.committed) {
    for (const raft::Entry& entry : run) apply_entry(data_->state, entry);
  }
  if (!ready.committed.empty()) raft_->applied(state().applied);
  for (const raft::ReadReady& read : ready.reads) {
    read_done_ = read.read_id;
    read_index_ = read.index;
  }
  for (const raft::ReadLogRequest& request : ready.read_log) read_log(request);
  for (const raft::SnapshotRequest& request : ready.snapshots) snapshots_.push_back({request.to, kSnapshotTicks});
  compact();
  return true;
}

void MemberProcess::store(raft::Ready& ready) {
  if (ready.log_reset) {
    data_->log.clear();
    data_->log_start = ready.log_reset->index;
    data_->log_start_term = ready.log_reset->term;
  }
  if (ready.truncate_from) data_->log.resize(ready.truncate_from - data_->log_start - 1);
  for (const raft::Entries& run : ready.to_append) data_->log.insert(data_->log.end(), run.begin(), run.end());
  if (ready.hard_state) data_->hard = *ready.hard_state;
}

void MemberProcess::read_log(const raft::ReadLogRequest& request) {
  std::vector<raft::Entry> entries;
  if (request.from > data_->log_start) {
    const size_t first = request.from - data_->log_start - 1;
    const size_t end = std::min<size_t>(data_->log.size(), request.to_index - data_->log_start);
    if (first < end) entries.assign(data_->log.begin() + first, data_->log.begin() + end);
  }
  raft_->log_entries(request.to, raft::Entries(std::move(entries)));
}

void MemberProcess::compact() {
  if (data_->log.size() <= kLogMax) return;
  const size_t applied = state().applied - data_->log_start;
  const size_t dropped = std::min(applied, data_->log.size() - kLogKept);
  if (dropped == 0) return;
  data_->log_start_term = data_->log[dropped - 1].term;
  data_->log_start = data_->log_start + dropped;
  data_->log.erase(data_->log.begin(), data_->log.begin() + static_cast<ptrdiff_t>(dropped));
  raft_->compacted(data_->log_start + 1);
}

// ---- snapshots

void MemberProcess::send_snapshots() {
  std::vector<Snapshot> under_way = std::exchange(snapshots_, {});
  for (Snapshot& snapshot : under_way) {
    const auto link = links_.find(snapshot.to);
    if (link == links_.end()) {
      raft_->snapshot_failed(snapshot.to);
    } else if (--snapshot.ticks_left > 0) {
      snapshots_.push_back(snapshot);
    } else if (MemberProcess& peer = *link->second.peer; peer.raft_->wants_snapshot(state().applied)) {
      peer.install(state());
      raft_->snapshot_sent(snapshot.to, state().applied);
    } else {
      raft_->snapshot_sent(snapshot.to, peer.raft_->commit());
    }
  }
}

void MemberProcess::install(const ClusterState& state) {
  data_->state = state;
  data_->joining = false;
  raft_->installed_snapshot(state.applied, state.applied_term, state::configuration_of(state.members));
}

// ---- requests

std::optional<MemberProcess::LogPosition> MemberProcess::propose(std::string entry) {
  std::vector<Bytes> batch;
  batch.push_back(Bytes::take(std::move(entry)));
  const raft::Proposed proposed = raft_->propose(std::move(batch));
  return proposed.ok() ? std::optional(LogPosition{proposed.term, proposed.first_index}) : std::nullopt;
}

std::optional<MemberProcess::LogPosition> MemberProcess::propose_write(uint64_t number) {
  std::string payload;
  put_fixed(payload, number);
  return propose(entry_of(kWrite, payload));
}

std::optional<MemberProcess::LogPosition> MemberProcess::propose_probe() {
  MemberProcess* to = leader();
  return to == nullptr ? std::nullopt : to->propose(entry_of(kProbe));
}

Result<raft::Proposed> MemberProcess::propose_change(const state::MemberChange& change) {
  if (change.kind == state::ChangeKind::kUpdate) {
    const raft::Proposed proposed = raft_->propose({Bytes::take(entry_of(kUpdate, state::encode_change(change)))});
    return proposed.ok() ? Result<raft::Proposed>(proposed) : unavailable("leadership is being handed over");
  }
  state::MemberMap next = state().members;
  std::vector<MemberId> removed = state().removed;
  state::ChangeLog log;
  state::apply_change({next, removed, log}, change);
  return raft_->propose_config(state::configuration_of(next), Bytes::take(state::encode_change(change)));
}

bool MemberProcess::has_applied(const LogPosition& position) const {
  return state().applied >= position.index && raft_->term_at(position.index) == position.term;
}

void MemberProcess::publish() {
  const auto known = state().members.find(id());
  if (known == state().members.end()) return;  // a newcomer that has not applied its own addition
  if (known->second.store == data_->store && known->second.incarnation == data_->starts) return;
  state::Member self = known->second;
  self.name = name_;
  self.client_urls = client_urls_;
  self.store = data_->store;
  self.incarnation = data_->starts;
  if (MemberProcess* to = leader()) to->propose(entry_of(kAttributes, state::encode_member(self)));
}

void MemberProcess::step_down() {
  const MemberId to = raft_->is_leader() ? raft_->transfer_candidate() : MemberId();
  // If this fails, another transfer is already in progress.
  if (to) (void)raft_->transfer_leader(to);
}

}  // namespace fairlead::apisim
