#include "server/process/settings/member_settings.h"

#include <algorithm>

#include "server/io/real/process_stats.h"
#include "server/process/allocator.h"

namespace fairlead::server {

void set_memory_limits(const Options& options, server_member::Settings& settings) {
  constexpr uint64_t kValueCacheDefaultMax = 64 << 20;
  constexpr uint64_t kHandshakeBytes = 64 << 10, kAcceptedBytes = 4 << 10;
  const node::MemoryPlan plan{io::memory_max_bytes()};
  const auto flag_or = [](int64_t flag, uint64_t otherwise) {
    return flag > 0 ? static_cast<uint64_t>(flag) : otherwise;
  };
  const uint64_t limit = flag_or(options.fairlead_memory_limit_bytes, plan.total / 2);

  node::Config& node = settings.node;
  node.memory_bytes = plan.total;
  node.skip_memory_check = options.fairlead_skip_memory_check;
  node.value_cache_bytes = flag_or(options.fairlead_value_cache_bytes, std::min(limit / 4, kValueCacheDefaultMax));
  node.recent_entries_bytes = plan.share(128, node.recent_entries_bytes);
  constexpr uint64_t kHistoryReadBytes = 4 << 20;
  size_t& history_reads = node.watch_limits.reads_in_flight_max;
  history_reads = std::max<size_t>(1, plan.share(16, history_reads * kHistoryReadBytes) / kHistoryReadBytes);
  // A start reads the whole log into memory.
  node.checkpoint_log_bytes = plan.share(32, node.checkpoint_log_bytes);
  node.log_keep_bytes = plan.share(32, node.log_keep_bytes);
  if (!options.given.contains("fairlead-log-segment"))
    node.log_segment_bytes = plan.share(32, node.log_segment_bytes) / io::kDiskBlockBytes * io::kDiskBlockBytes;

  net::ServerOptions& server = settings.client_server;
  server.tls_begun_max = plan.share(32, server.tls_begun_max * kHandshakeBytes) / kHandshakeBytes;
  server.tls_fresh_max = plan.share(32, server.tls_fresh_max * kAcceptedBytes) / kAcceptedBytes;
  settings.responses.bytes_max = std::max<size_t>(limit / 4, server_member::kResponseBudgetMin);
  settings.responses.txn_extra_bytes_max = 2 * settings.responses.bytes_max;
  settings.measure_memory = [](uint64_t trim_above) {
    if (const uint64_t bytes = io::anonymous_memory_bytes(); bytes <= trim_above) return bytes;
    trim_allocator();
    return io::anonymous_memory_bytes();
  };
}

}  // namespace fairlead::server
