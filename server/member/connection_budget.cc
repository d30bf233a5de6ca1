#include "server/member/connection_budget.h"

#include <algorithm>
#include <utility>

namespace fairlead::server_member {

ConnectionBudget::ConnectionBudget(const io::World& world, node::Node& node, net::Server& server, MeasureMemory measure)
    : world_(world), node_(node), server_(server), measure_(std::move(measure)) {
  server_.set_memory_guard(this);
}

bool ConnectionBudget::admits_connection() {
  if (server_.stats().connection_bytes < node_.memory().connection_bytes_max()) return true;
  if (log_.allow(world_.loop->now(), 1, 1))
    world_.log->warn("refused a client connection: the memory limit for connections and watchers is reached",
                     {{"connections", server_.stats().connections_open}});
  return false;
}

bool ConnectionBudget::exhausted() {
  constexpr uint64_t kSocketBytes = 4096;  // in the kernel
  const net::ServerStats& stats = server_.stats();
  const node::MemoryPlan plan{node_.config().memory_bytes};
  node_.memory().set_connection_bytes(stats.connection_bytes);
  server_.set_congested(node_.proposals().congested());
  server_.set_short_reads(node_.proposals().window().contended());
  measured_max_ = UINT64_MAX;
  // Responses within their budget do not trigger a measurement.
  const uint64_t budgeted = std::min(stats.unread_bytes, node_.memory().buffer_bytes_max());
  if (!measure_ || stats.buffer_bytes < budgeted + plan.total / 64) return false;
  const uint64_t limit = node::saturating_sub(plan.usable(), stats.connections_open * kSocketBytes);
  const uint64_t used = measure_(limit);
  measured_max_ = stats.unread_bytes + node::saturating_sub(limit + plan.write_path() / 2, used);
  return used > limit;
}

}  // namespace fairlead::server_member
