#include "server/io/memory.h"
#include "server/net/server.h"
#include "server/node/node.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::telemetry {

void add_memory_metrics(Page& page, const node::Node& node, const net::Server* server) {
  using ByLabel = std::initializer_list<std::pair<const char*, uint64_t>>;
  const state::DataMemory& data = node.memory().data();
  const mvcc::WatchStats watches = node.watches().hub().stats();
  const net::ServerStats clients = server ? server->stats() : net::ServerStats();
  const ByLabel usage = {{"keys", data.keys},
                         {"revisions", data.revisions},
                         {"leases", data.leases},
                         {"auth", data.auth},
                         {"v2", data.v2},
                         {"reserved", data.reserved},
                         {"values", node.keyspace().stats().bytes_cached},
                         {"proposals", node.proposals().pending_bytes()},
                         {"watches", watches.bytes},
                         {"connections", clients.connection_bytes},
                         {"buffers", clients.buffer_bytes}};
  for (const auto& [kind, bytes] : usage)
    page.gauge("fairlead_memory_usage_bytes", "Estimated memory in use, by kind.", static_cast<double>(bytes),
               {{"kind", kind}});
  page.gauge("fairlead_allocator_cached_bytes",
             "Size of the large freed memory blocks that the process keeps for reuse.",
             static_cast<double>(io::allocator_cached_bytes));
  page.gauge("fairlead_data_memory_bytes",
             "Memory needed for the replicated data, plus the extra memory that deleting all of it would take.",
             static_cast<double>(data.total()));
  page.gauge("fairlead_data_memory_limit_bytes",
             "Value of fairlead_data_memory_bytes at which the cluster raises NOSPACE. The voting member with the "
             "least memory determines it.",
             static_cast<double>(node.memory().data_max()));
  const ByLabel refusals = {{"response", node.stats().responses_too_large},
                            {"new_watch", watches.refused_total},
                            {"watch", watches.canceled_total},
                            {"new_connection", clients.connections_refused},
                            {"connection", clients.connections_shed}};
  for (const auto& [kind, count] : refusals)
    page.counter("fairlead_memory_refusals_total",
                 "Responses, watches and connections that were rejected or closed to limit memory use.",
                 static_cast<double>(count), {{"kind", kind}});
}

}  // namespace fairlead::telemetry
