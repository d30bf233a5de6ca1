#include "server/sim/old_copies.h"

namespace fairlead::sim {

using io::kMillisecond;
using io::kSecond;

OldCopies::OldCopies(Cluster* cluster, Counters* counters, bool enabled)
    : cluster_(cluster), counters_(counters), prng_(cluster->prng().fork(71)), enabled_(enabled) {}

void OldCopies::after_random_delay(io::Nanos low, io::Nanos high, std::function<void()> what) {
  cluster_->world().scheduler().after(prng_.between(low, high), nullptr, "operator", [this, what = std::move(what)] {
    if (!faults_stopped_) what();
  });
}

void OldCopies::start() {
  if (!enabled_) return;
  member_ = prng_.below(kMembers);
  after_random_delay(2 * kSecond, 15 * kSecond, [this] { make_copy(); });
}

void OldCopies::calm() {
  faults_stopped_ = true;
  if (!enabled_) return;
  cluster_->hold(member_, false);
  cluster_->start(member_);
}

void OldCopies::make_copy() {
  const node::Node* node = cluster_->node(member_);
  if (node == nullptr || !node->published())
    return after_random_delay(100 * kMillisecond, kSecond, [this] { make_copy(); });
  counter_ = node->start_guard().counter();
  record_step("copy the data of " + Cluster::name(member_));
  cluster_->end(member_, io::sim::End::kKill);
  copy_ = io::sim::copy_files(cluster_->world().disk(cluster_->host(member_)));
  wait_until_start_recorded();
}

// Returns whether all other members have durably recorded a later start.
bool OldCopies::all_recorded_later_start() const {
  auto* cluster = const_cast<Cluster*>(cluster_);
  const node::Node* node = cluster->node(member_);
  if (node == nullptr || !node->published() || node->start_guard().counter() <= counter_) return false;
  for (size_t m = 0; m < kMembers; ++m) {
    const node::Node* other = cluster->node(m);
    if (m == member_) continue;
    if (other == nullptr || !other->start_guard().has_recorded(node->member_id(), node->start_guard().current()))
      return false;
  }
  return true;
}

void OldCopies::wait_until_start_recorded() {
  if (all_recorded_later_start()) return after_random_delay(kSecond, 12 * kSecond, [this] { restore_copy(); });
  after_random_delay(10 * kMillisecond, 50 * kMillisecond, [this] { wait_until_start_recorded(); });
}

void OldCopies::restore_copy() {
  if (!cluster_->running(member_)) return after_random_delay(10 * kMillisecond, kSecond, [this] { restore_copy(); });
  ++counters_->old_copies;
  cluster_->hold(member_, true);
  cluster_->end(member_, io::sim::End::kKill);
  // Wait until none of the member's messages are in flight before restoring the copy.
  after_random_delay(kSecond, 2 * kSecond, [this] {
    record_step("put the older copy of " + Cluster::name(member_) + " back");
    if (on_restored) on_restored(member_);
    io::sim::restore_copy(cluster_->world(), cluster_->host(member_), copy_, "/vol");
    cluster_->hold(member_, false);
    cluster_->start(member_);
  });
}

}  // namespace fairlead::sim
