// Whose messages count, and whose history. The rules are in start_guard.h and term_history.h.
#include "base/planted.h"
#include "base/text.h"
#include "server/node/node.h"
#include "server/state/entry.h"

namespace fairlead::node {
namespace {

constexpr uint64_t kNamedWithin = 16;                 // a leader's name is among so many first entries of its term
constexpr io::Nanos kTwinPatience = 6 * io::kSecond;  // a dead connection is given up before that

std::string identity_call(uint8_t kind, std::string_view payload) {
  std::string out;
  put_fixed(out, kind);
  put_fixed<uint64_t>(out, 0);  // no call of anybody
  return out.append(payload);
}

}  // namespace

void Node::open_to_peers(peer::TransportCallbacks& callbacks) {
  callbacks.on_message = [this](raft::Message m) { take_message(std::move(m)); };
  if (config_.disturb_messages) {
    callbacks.on_message = [this](raft::Message m) {
      config_.disturb_messages(std::move(m), [this, alive = alive_](raft::Message late) {
        if (!*alive || stopped_) return;
        take_message(std::move(late));
        go_on_soon();
      });
    };
  }
  callbacks.on_app = [this](MemberId from, std::string_view head) {
    if (!take_identity_call(from, head)) on_app(from, head);
  };
  callbacks.on_connected = [this](MemberId id, bool up) {
    raft_->connected(id, up);
    start_guard_->connected(id, up);
    if (!up) return fail_app_calls(id, MemberId(), err_connection_lost());
    refused_as_twin_since_.erase(id);
    // The hello of whoever dialed left before it heard what may put one of them in doubt.
    if (start_guard_->in_doubt() || !start_guard_->peers_in_doubt().empty()) tell_starts(id);
  };
  start_guard_->set_hooks({
      .deliver =
          [this](raft::Message m) {
            if (stopped_ || contradictions_.contains(m.from)) return;
            raft_->step(std::move(m));
            go_on_soon();
          },
      .changed =
          [this] {
            for (MemberId id : transport_->peers()) tell_starts(id);
          },
      .renewed = [this] { number_requests_anew(); },
  });
}

void Node::take_message(raft::Message message) {
  if (!start_guard_->receive(message)) return;
  if (!contradictions_.empty() && contradictions_.contains(message.from)) return;  // one of the two has to end
  if (contradicts(message)) return;
  raft_->step(std::move(message));
}

// Raft skips what both sides know to be committed. Where that differs, a majority has forgotten something.
bool Node::contradicts(const raft::Message& message) {
  const auto* append = std::get_if<raft::Append>(&message.body);
  if (!append || append->prev_index >= raft_->commit() || message.term < raft_->term()) return false;
  if (PLANTED(kHistoryIgnored)) return false;
  auto differs = [this](Index index, Term term) {
    std::optional<Term> own = index <= raft_->commit() ? raft_->term_at(index) : std::nullopt;
    return own && *own != term;
  };
  Index at;
  if (differs(append->prev_index, append->prev_term)) at = append->prev_index;
  for (const raft::Entry& entry : append->entries)
    if (!at && differs(entry.index, entry.term)) at = entry.index;
  if (!at) return false;
  if (append->commit >= at)
    end_by_history(message.from, "entry " + std::to_string(at.value) + " is of another term there");
  return true;
}

// ---- starts

// What waits was numbered as by a start before it was forgotten: the log may hold other requests under the same
// numbers, and their outcome is not that of these.
void Node::number_requests_anew() {
  request_base_ = start_guard_->counter() << 40;
  std::vector<uint64_t> waiting;
  for (const auto& [deadline, id] : deadlines_) waiting.push_back(id);
  new_proposals_.clear();
  for (uint64_t id : waiting) fail_pending(id, err_timeout());
  fail_changes(err_timeout());
}

void Node::tell_starts(MemberId to) {
  if (feature_level_.of_peer(to) >= state::kLevelIdentity)
    transport_->send_app(to, identity_call(kAppStarts, peer::encode(start_guard_->told())));
}

bool Node::take_identity_call(MemberId from, std::string_view head) {
  if (head.empty()) return false;
  auto kind = static_cast<uint8_t>(head[0]);
  if (kind != kAppStarts && kind != kAppOtherHistory) return false;
  Reader in(head.substr(1));
  in.fixed<uint64_t>();
  if (!in.ok()) return true;
  if (kind == kAppStarts) {
    Result<peer::Starts> starts = peer::decode_starts(in.rest());
    if (starts.is_ok() && !starts->own.empty() && !contradictions_.contains(from))
      start_guard_->heard(from, 0, *std::move(starts), published_);
  } else if ((contradictions_.contains(from) || start_guard_->in_doubt(from)) && !leads_for_certain()) {
    end_by_history(from, std::string(in.rest()));
  }
  return true;
}

// Two processes of one member: the peers keep the one that they know. The other one may only be early, behind a
// connection that is dead and not yet given up.
void Node::refused_as_twin(const std::string& why, MemberId by) {
  io::Nanos now = world_.loop->now();
  auto [since, first] = refused_as_twin_since_.emplace(by, now);
  if (first) world_.log->warn("a peer knows another process of this member that is running", {{"peer", hex(by.value)}});
  if (now - since->second < std::max(kTwinPatience, 2 * config_.election_timeout)) return;
  std::string own;
  for (const std::string& address : config_.peer_listen_addresses) own += (own.empty() ? "" : ", ") + address;
  fatal(failed_precondition(why + "; this one listens for peers at " + own +
                            ". Two processes must not run as one member, nor may a copy of a data directory come "
                            "beside its original: stop one of them"));
}

// ---- histories

Status Node::load_terms() {
  const std::string* record = keyspace_->side().find(mvcc::SideKind::kNode, state::kTermsRecordId);
  return terms_.load(record ? std::string_view(*record) : std::string_view());
}

// A new leader's first proposal.
void Node::name_term() {
  if (feature_level_.in_force() < state::kLevelIdentity || stopping_) return;
  std::string payload;
  put_fixed(payload, start_guard_->current().random);
  propose_entry(state::kEntryTerm, payload, true, [](const Status&, const mvcc::ApplyResult*) {});
  if (new_proposals_.size() > 1)
    std::rotate(new_proposals_.begin(), std::prev(new_proposals_.end()), new_proposals_.end());
}

void Node::apply_term(const raft::Entry& entry, const state::Envelope& envelope) {
  Reader in(envelope.payload);
  auto start = in.fixed<uint64_t>();
  CHECK(in.ok(), "a committed entry that names a leader is malformed");
  if (!terms_.add({entry.term, entry.index, envelope.proposer, start})) return;
  keyspace_->side().set(mvcc::SideKind::kNode, state::kTermsRecordId, terms_.encode(), {entry.index.value, 0});
}

// With the terms of entries that are not applied yet: after a start that is most of the log.
state::History Node::history() const {
  state::History history{applied_, terms_.terms()};
  const raft::LogView& log = raft_->log();
  for (Index at = std::max(applied_ + 1, log.memory_first()); at <= log.last_index();) {
    const Index end = log.last_with_term_at_most(log.last_index(), *log.term_at(at));
    for (const raft::Entry& entry : log.slice(at, std::min(at + kNamedWithin, end), SIZE_MAX)) {
      if (entry.type != raft::EntryType::kNormal) continue;
      Result<state::Envelope> envelope = state::decode_envelope(entry.data.view());
      if (!envelope.is_ok() || envelope->kind != state::kEntryTerm) continue;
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

// It has committed in its own term: a majority follows it.
bool Node::leads_for_certain() const { return raft_->is_leader() && applied_term_ == raft_->term(); }

// The word of one follower ends no leader; a leader that a majority follows ends who contradicts it.
void Node::settle_histories() {
  if (contradictions_.empty() || !leads_for_certain()) return;
  for (const auto& [id, difference] : contradictions_) {
    if (!transport_->connected(id)) continue;
    world_.log->error("a member's history contradicts this cluster's: it is told to end",
                      {{"remote-peer-id", hex(id.value)}, {"difference", difference}});
    transport_->send_app(id, identity_call(kAppOtherHistory, difference));
  }
}

void Node::end_by_history(MemberId by, const std::string& difference) {
  fatal(failed_precondition(
      "the data of member " + hex(member_id().value) + " contradicts that of the cluster, which follows leader " +
      hex(by.value) + " (" + difference + "): an older copy of a data directory took part in a majority while this " +
      "member was away. " + config_.data_dir +
      " stays as it is, with what only this member has. To read that, start a " +
      "copy of it with --force-new-cluster away from the cluster; then remove this member and add it anew with an " +
      "empty directory"));
}

}  // namespace fairlead::node
