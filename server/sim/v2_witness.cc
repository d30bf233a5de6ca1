#include "server/sim/v2_witness.h"

#include <algorithm>

#include "server/state/entry.h"

namespace fairlead::sim::v2 {
namespace {

Node to_node(const state::v2::Node& node) {
  return {std::string(node.path.substr(state::v2::kKeysRoot.size())),
          std::string(node.value),
          node.dir,
          node.expiration,
          node.created_index,
          node.modified_index};
}

Change to_change(const state::v2::Event& event) {
  Change change{std::string(state::v2::action_name(event.action)), to_node(event.node), {}};
  if (event.previous) change.previous = to_node(*event.previous);
  return change;
}

}  // namespace

Witness::Witness(Cluster* cluster, Evidence* evidence, ReportFailure fail)
    : cluster_(cluster), evidence_(evidence), fail_(std::move(fail)) {
  cluster_->on_received = [this, others = cluster_->on_received](const node::Node& by, const raft::Message& message) {
    if (others) others(by, message);
    received(by, message);
  };
}

void Witness::observe() {
  for (size_t m = 0; m < kMachines; ++m) {
    const node::Node* node = cluster_->node(m);
    if (node == nullptr) continue;
    machines_[node->member_id()] = m;
    const uint64_t index = node->state().v2().index();
    if (index == read_upto_[m]) continue;
    if (index > kEmptyIndex) check_may_see_v2(*node);
    const uint64_t cleared = index > kEventsKept ? index - kEventsKept : kEmptyIndex;
    for (uint64_t next = std::max(read_upto_[m], cleared) + 1; next <= index; ++next) read_event(m, *node, next);
    read_upto_[m] = index;  // decreases after a restart, so replayed events are checked again
  }
}

// Reads the stored record, because watchers see neither refreshes nor timestamps.
void Witness::read_event(size_t machine, const node::Node& node, uint64_t index) {
  auto fail = [&](const char* what) { fail_(Cluster::name(machine) + what + std::to_string(index)); };
  const std::string* record = node.keyspace().side().find(mvcc::SideKind::kV2Event, state::v2::event_record_id(index));
  if (record == nullptr) return fail(" has no event for v2 index ");
  if (index <= evidence_->last_index()) {
    if (*record != records_[index - kEmptyIndex - 1]) fail(" has a different change at v2 index ");
    return;
  }
  const std::optional<state::v2::Event> event = state::v2::decode_event(*record);
  if (!event || event->index() != evidence_->last_index() + 1) return fail(" has a gap at v2 index ");
  records_.push_back(*record);
  evidence_->applied.push_back({to_change(*event), event->refresh, event->time, cluster_->now()});
}

void Witness::received(const node::Node& by, const raft::Message& message) {
  if (const auto* forwarded = std::get_if<raft::Propose>(&message.body)) {
    for (const Bytes& data : forwarded->data)
      if (data.view().starts_with(static_cast<char>(state::kEntryV2))) check_may_see_v2(by);
  }
  const auto* append = std::get_if<raft::Append>(&message.body);
  if (append == nullptr) return;
  for (const raft::Entry& entry : append->entries) {
    if (const auto level = state::envelope_if(state::kEntryFeatureLevel, entry);
        level && state::decode_feature_level(level->payload) >= state::kLevelV2)
      evidence_->level_proposed = std::min(evidence_->level_proposed, cluster_->now());
    if (const auto command = state::envelope_if(state::kEntryV2, entry)) {
      check_may_see_v2(by);
      record_timestamp(message.from, entry, command->payload);
    }
  }
}

// Simulated older releases are the current code at a lower feature level, so they would not fail on v2 data.
void Witness::check_may_see_v2(const node::Node& by) {
  if (by.config().feature_level < state::kLevelV2) fail_("v2 data reached the older release on " + by.config().name);
  if (evidence_->level_proposed == kNever) fail_("v2 data reaches " + by.config().name + " below the feature level");
}

// The first to send an entry is the leader that appended it.
void Witness::record_timestamp(MemberId sender, const raft::Entry& entry, std::string_view payload) {
  if (!entries_.emplace(entry.term, entry.index).second) return;
  const std::optional<state::v2::Command> command = state::v2::decode_command(payload);
  const auto machine = machines_.find(sender);
  if (!command || machine == machines_.end()) return fail_("a v2 entry is malformed, or comes from an unknown member");
  if (command->method == state::v2::Method::kHash) return;
  evidence_->stamps.emplace(command->time, cluster_->wall_clock(machine->second).to_simulator_time(command->time - 1));
}

}  // namespace fairlead::sim::v2
