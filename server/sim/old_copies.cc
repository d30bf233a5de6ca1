#include "server/sim/old_copies.h"

#include <cstdio>

namespace fairlead::sim {

using io::kMillisecond;
using io::kSecond;

OldCopies::OldCopies(Cluster* cluster, Counters* counters, bool wanted)
    : cluster_(cluster), counters_(counters), prng_(cluster->prng().fork(71)), wanted_(wanted) {}

void OldCopies::record_step(const std::string& what) const {
  cluster_->world().scheduler().mix(what);
  if (trace) std::fprintf(stderr, "%.6f operator: %s\n", static_cast<double>(cluster_->now()) / 1e9, what.c_str());
}

void OldCopies::later(io::Nanos low, io::Nanos high, std::function<void()> what) {
  cluster_->world().scheduler().after(prng_.between(low, high), nullptr, "operator", [this, what = std::move(what)] {
    if (!calm_) what();
  });
}

void OldCopies::start() {
  if (!wanted_) return;
  member_ = prng_.below(kMembers);
  later(2 * kSecond, 15 * kSecond, [this] { make_copy(); });
}

void OldCopies::calm() {
  calm_ = true;
  if (!wanted_) return;
  cluster_->hold(member_, false);
  cluster_->start(member_);
}

void OldCopies::make_copy() {
  const node::Node* node = cluster_->node(member_);
  if (node == nullptr || !node->published()) return later(100 * kMillisecond, kSecond, [this] { make_copy(); });
  counter_ = node->start_guard().counter();
  record_step("copy the data of " + Cluster::name(member_));
  cluster_->end(member_, io::sim::End::kKill);
  copy_ = io::sim::copy_files(cluster_->world().disk(cluster_->host(member_)));
  wait_until_known();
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

void OldCopies::wait_until_known() {
  if (all_recorded_later_start()) return later(kSecond, 12 * kSecond, [this] { put_back(); });
  later(10 * kMillisecond, 50 * kMillisecond, [this] { wait_until_known(); });
}

void OldCopies::put_back() {
  if (!cluster_->running(member_)) return later(10 * kMillisecond, kSecond, [this] { put_back(); });
  ++counters_->old_copies;
  cluster_->hold(member_, true);
  cluster_->end(member_, io::sim::End::kKill);
  // Wait until none of the member's messages are in flight before restoring the copy.
  later(kSecond, 2 * kSecond, [this] {
    record_step("put the older copy of " + Cluster::name(member_) + " back");
    if (on_put_back) on_put_back(member_);
    io::sim::put_back(cluster_->world(), cluster_->host(member_), copy_, "/vol");
    cluster_->hold(member_, false);
    cluster_->start(member_);
  });
}

}  // namespace fairlead::sim
