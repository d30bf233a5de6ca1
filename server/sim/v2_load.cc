#include "server/sim/v2_load.h"

#include <array>
#include <utility>

#include "server/sim/v2_checker.h"

namespace fairlead::sim::v2 {
namespace {

using io::kMillisecond;
using io::kSecond;

constexpr int kTriesMax = 5;

bool has_ttl_below(const state::v2::Tree& tree, std::string_view directory) {
  for (auto child = tree.next_child(directory, {}); child; child = tree.next_child(directory, child->path))
    if (child->expiration != 0 || has_ttl_below(tree, child->path)) return true;
  return false;
}

bool hears_nobody(Cluster& cluster, size_t member) {
  for (size_t other = 0; other < kMembers; ++other)
    if (other != member && cluster.world().link_up(cluster.host(other), cluster.host(member))) return false;
  return true;
}

}  // namespace

Kind kind_of(uint64_t seed) {
  constexpr std::array<Kind, 3> kKinds = {Kind::kPlain, Kind::kUpgrade, Kind::kBurst};
  return seed % 5 == 3 ? kKinds.at(seed / 5 % kKinds.size()) : Kind::kNone;
}

void configure(uint64_t seed, ClusterConfig& config) {
  if (kind_of(seed) == Kind::kNone) return;
  io::sim::Prng prng(seed ^ 0x2C0F16);
  config.v2 = true;
  if (prng.chance(0.5)) config.older_level = state::kLevelV2 - 1;
  const Nanos skew_max = prng.chance(0.5) ? 100 * kMillisecond : 3 * kSecond;
  for (Nanos& skew : config.wall_skew) skew = prng.between(-skew_max, skew_max);
}

io::Net* add_client_machine(Cluster& cluster) {
  return cluster.world().start_process(cluster.world().add_host("10.0.9.2")).net;
}

Load::Load(uint64_t seed, Cluster* cluster, Counters* counters, World world, bool trace)
    : world_(std::move(world)),
      context_{cluster, counters, &evidence_, add_client_machine(*cluster), world_.fail, trace},
      witness_(cluster, &evidence_, world_.fail),
      clients_(context_, io::sim::Prng(seed ^ 0x2C11E7)),
      watchers_(context_, io::sim::Prng(seed ^ 0x2A7C4)),
      burst_due_(kind_of(seed) == Kind::kBurst) {}

void Load::start() {
  clients_.start();
  watchers_.start();
}

void Load::observe() {
  witness_.observe();
  for (size_t m = 0; m < kMembers && burst_due_; ++m) {
    const node::Node* node = context_.cluster->node(m);
    const bool behind = node != nullptr && node->published() && node->state().v2().index() < evidence_.last_index();
    if (behind && hears_nobody(*context_.cluster, m)) burst_once();
  }
}

// Requires the v2 feature level, which a wiped member can block. Without it the burst would never finish.
void Load::burst_once() {
  if (evidence_.last_index() > kEmptyIndex && std::exchange(burst_due_, false)) clients_.burst();
}

void Load::on_faults_stopped() {
  burst_once();
  burst_due_ = false;
  watchers_.on_faults_stopped();
}

// Retries the request. Returns null if it is never executed.
Op* Load::retry_request(size_t member, const Request& request) {
  for (int tries = 1;; ++tries) {
    Op& op = clients_.probe(member, request);
    if (!world_.wait(20 * kSecond, [&op] { return op.returned != kNever; })) return nullptr;
    if (op.outcome == Op::Outcome::kExecuted) return &op;
    if (tries == kTriesMax) {
      world_.fail("a request still fails after the faults stopped: " + describe(op));
      return nullptr;
    }
    world_.wait(kSecond, [] { return false; });
  }
}

// Inspects the nodes directly, because a member may have lost track of an expiration.
bool Load::all_expired() const {
  for (size_t m = 0; m < kMembers; ++m) {
    if (!world_.in_service(m)) continue;
    const node::Node* node = context_.cluster->node(m);
    if (node == nullptr || node->state().v2().index() != evidence_.last_index() ||
        has_ttl_below(node->state().v2(), state::v2::kKeysRoot))
      return false;
  }
  return true;
}

void Load::settle() {
  if (!world_.wait(60 * kSecond, [this] { return clients_.idle(); })) return world_.fail("v2 operations timed out");
  Request write;
  write.method = "PUT";
  write.path = "/end";
  write.ttl = 1;
  for (size_t m = 0; m < kMembers; ++m) {
    const node::Node* node = context_.cluster->node(m);
    if (world_.in_service(m) && node != nullptr && node->state().feature_level() >= state::kLevelV2)
      retry_request(m, write);
  }
  // The clocks may be 6 s apart, and 4 % of the seed's time.
  const Nanos limit = (kTtlMax + 15) * kSecond + context_.cluster->now() / 25;
  if (!world_.wait(limit, [this] { return all_expired(); })) return world_.fail("v2 nodes with a TTL do not expire");
  watchers_.rewind();
  Request read;
  read.recursive = true;
  for (size_t m = 0; m < kMembers; ++m)
    if (Op* op = world_.in_service(m) ? retry_request(m, read) : nullptr) op->last_read = true;
  world_.wait(200 * kMillisecond, [] { return false; });  // for events in flight
  if (!world_.wait(60 * kSecond,
                   [this] { return watchers_.quiet_since(context_.cluster->now() - 200 * kMillisecond); }))
    return world_.fail("v2 watchers are not served, long after faults have stopped");
  watchers_.mark_open_watches();
}

std::string Load::check() {
  for (const Applied& applied : evidence_.applied)
    if (applied.change.action == "expire") ++context_.counters->v2_expired;
  return check_evidence(evidence_);
}

}  // namespace fairlead::sim::v2
