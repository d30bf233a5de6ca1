#include "server/api/metrics.h"

#include "base/status.h"
#include "base/text.h"
#include "base/version.h"
#include "server/api/replication.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::api {
namespace {

void add_server(telemetry::Page& page, const node::Node& node) {
  const raft::Raft& raft = node.raft();
  const node::Stats& s = node.stats();
  page.gauge("etcd_debugging_auth_revision", "The current revision of auth store.",
             static_cast<double>(node.state().auth().revision()));
  page.gauge("etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.", node.has_leader());
  page.gauge("etcd_server_is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.",
             raft.is_leader());
  page.gauge("etcd_server_is_learner", "Whether or not this member is a learner. 1 if is, 0 otherwise.",
             node.status().is_learner);
  page.counter("etcd_server_leader_changes_seen_total", "The number of leader changes seen.",
               static_cast<double>(s.leader_changes_seen));
  const raft::FailoverStats& failovers = raft.failover().stats();
  page.counter("fairlead_failovers_started_total",
               "Times that a failed connection to the leader made this member seek an early election.",
               static_cast<double>(failovers.started));
  page.counter("fairlead_failover_elections_total",
               "Early elections (started by a failed connection to the leader, before the election timeout) that this "
               "member took part in.",
               static_cast<double>(failovers.elections));
  page.counter("fairlead_failovers_limited_total",
               "Failed connections to the leader that started no early election because of the rate limit (three in a "
               "row, then one per two election timeouts).",
               static_cast<double>(failovers.limited));
  page.gauge("fairlead_failover_threshold_seconds",
             "How long the leader's machine must be silent for an early election, because of recent short outages. It "
             "is 0 without such outages.",
             static_cast<double>(node.transport().suspicion_threshold()) / 1e9);
  page.counter("fairlead_lease_checkpoints_total", "Remaining TTLs of leases that this member has proposed as leader.",
               static_cast<double>(s.lease_checkpoints));
  page.counter("fairlead_proposals_canceled_total",
               "Proposals that were not sent, or not sent again, because their calls had ended.",
               static_cast<double>(node.proposals().canceled()));
  page.counter("fairlead_proposals_retried_total",
               "Proposals that were submitted again after a leader change or a reconnection.",
               static_cast<double>(node.proposals().retried()));
  page.gauge("etcd_server_id", "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.", 1,
             {{"server_id", hex(node.member_id().value)}});
  page.gauge("etcd_server_version", "Which version is running. 1 for 'server_version' label with current version.", 1,
             {{"server_version", std::string(kEtcdVersion)}});
  for (state::ApiLevel level : node.versions().versions_seen())
    page.gauge("etcd_cluster_version",
               "Which version is running. 1 for 'cluster_version' label with current cluster version",
               node.state().cluster_version().level() == level, {{"cluster_version", state::to_short(level)}});
  page.gauge("fairlead_feature_level",
             "The feature level (version of Fairlead's replicated features) that all members have agreed on.",
             node.state().feature_level());
  add_replication_metrics(page, node);
  page.gauge("fairlead_fenced", "1 if a CORRUPT alarm is active for this member, which then rejects client requests.",
             is_fenced(node));
  page.gauge("etcd_server_proposals_committed_total", "The total number of consensus proposals committed.",
             static_cast<double>(s.proposals_committed));
  page.gauge("etcd_server_proposals_applied_total", "The total number of consensus proposals applied.",
             static_cast<double>(s.proposals_applied));
  page.gauge("etcd_server_proposals_pending", "The current number of pending proposals to commit.",
             static_cast<double>(node.proposals().pending()));
  page.counter("etcd_server_proposals_failed_total", "The total number of failed proposals seen.",
               static_cast<double>(s.proposals_failed));
  page.counter("etcd_server_read_indexes_failed_total", "The total number of failed read indexes seen.",
               static_cast<double>(s.read_indexes_failed));
  page.counter("etcd_server_slow_apply_total",
               "The total number of slow apply requests (likely overloaded from slow disk).",
               static_cast<double>(s.slow_applies));
  page.counter("etcd_server_slow_read_indexes_total",
               "The total number of pending read indexes not in sync with leader's or timed out read index requests.",
               static_cast<double>(s.slow_read_indexes));
  page.counter("etcd_server_heartbeat_send_failures_total",
               "The total number of leader heartbeat send failures (likely overloaded from slow disk).",
               static_cast<double>(s.heartbeats_late));
  page.gauge("etcd_server_snapshot_apply_in_progress_total",
             "1 if the server is applying the incoming snapshot. 0 if none.", node.installing());
  page.gauge("etcd_server_go_version",
             "Which Go version server is running with. 1 for 'server_go_version' label with current version.", 1,
             {{"server_go_version", "none"}});
}

// Only what has happened is listed, as in etcd.
void add_operations(telemetry::Page& page, const node::Stats& s) {
  auto each = [&](const char* name, const char* help, const auto& seconds, const telemetry::Labels& first) {
    for (size_t op = 0; op < state::kOperationCount; ++op) {
      for (bool ok : {true, false}) {
        const auto& histogram = seconds.of(op, ok);
        if (histogram.count == 0) continue;
        telemetry::Labels labels = first;
        if (op == state::kOpV2 && !labels.empty()) labels.front().second = "v2";
        labels.emplace_back(first.empty() ? "type" : "op", state::kOperationNames[op]);
        labels.emplace_back("success", ok ? "true" : "false");
        page.histogram(name, help, histogram, labels);
      }
    }
  };
  each("etcd_server_apply_duration_seconds", "The latency distributions of applying entries, averaged over each batch.",
       s.apply, {{"version", "v3"}});
  each("etcd_server_request_duration_seconds", "Response latency distribution in seconds for each type.", s.request,
       {});
  const char* help = "The latency distributions of looking up ranges.";
  if (s.range.count > 0) page.histogram("etcd_server_range_duration_seconds", help, s.range, {{"success", "true"}});
  if (s.range_failed.count > 0)
    page.histogram("etcd_server_range_duration_seconds", help, s.range_failed, {{"success", "false"}});
}

void add_promotions(telemetry::Page& page, const node::Stats& s) {
  page.counter("etcd_server_learner_promote_successes",
               "The total number of successful learner promotions while this member is leader.",
               static_cast<double>(s.promotions));
  for (const auto& [reason, count] : s.promotions_refused)
    page.counter(
        "etcd_server_learner_promote_failures",
        "The total number of failed learner promotions (likely learner not ready) while this member is leader.",
        static_cast<double>(count), {{"Reason", reason}});
}

void add_compaction(telemetry::Page& page, const node::Stats& s) {
  page.gauge("etcd_debugging_mvcc_db_compaction_last", "The unix time of the last db compaction. Resets to 0 on start.",
             static_cast<double>(s.compaction_last_unix_s));
  page.histogram("etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
                 "Bucketed histogram of db compaction total duration.", s.compaction_ms);
  page.histogram("etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
                 "Bucketed histogram of index compaction pause duration.", s.compaction_slice_ms);
}

void add_leases(telemetry::Page& page, const node::Stats& s) {
  page.counter("etcd_debugging_server_lease_expired_total", "The total number of expired leases.",
               static_cast<double>(s.leases_expired));
  page.counter("etcd_debugging_lease_granted_total", "The total number of granted leases.",
               static_cast<double>(s.leases_granted));
  page.counter("etcd_debugging_lease_revoked_total", "The total number of revoked leases.",
               static_cast<double>(s.leases_revoked));
  page.counter("etcd_debugging_lease_renewed_total", "The number of renewed leases seen by the leader.",
               static_cast<double>(s.leases_renewed));
  page.histogram("etcd_debugging_lease_ttl_total", "Bucketed histogram of lease TTLs.", s.lease_ttl);
}

void add_alarms(telemetry::Page& page, const node::Node& node) {
  const node::Stats& s = node.stats();
  page.counter("fairlead_proposals_repeated_total",
               "Committed proposals that were not applied because they were duplicates or had expired.",
               static_cast<double>(s.proposals_repeated));
  page.counter("fairlead_group_commit_delayed_total",
               "Batches of proposals that waited for more proposals (--fairlead-commit-interval).",
               static_cast<double>(s.group_commit.delayed));
  page.counter("fairlead_group_commit_misses_total",
               "Batches that waited for more proposals (--fairlead-commit-interval) while proposals stopped arriving. "
               "If this happens repeatedly, the member suspends the waiting.",
               static_cast<double>(s.group_commit.misses));
  page.counter("fairlead_hash_checks_total", "Corruption checks that this member ran as leader.",
               static_cast<double>(s.hash_checks));
  page.counter("fairlead_hash_mismatches_total", "Corruption checks that found a hash mismatch.",
               static_cast<double>(s.hash_mismatches));
  page.gauge("fairlead_disk_free_bytes", "Free space on the disk of the data directory at the last measurement.",
             static_cast<double>(s.free_bytes));
  page.gauge("etcd_server_quota_backend_bytes", "Current backend storage quota size in bytes.",
             static_cast<double>(node.status().db_quota_bytes));
  for (const state::Alarm& alarm : node.state().alarms().all())
    page.gauge("etcd_debugging_server_alarms",
               "Alarms for every member in cluster. 1 for 'server_id' label with current ID. 2 for 'alarm_type' label "
               "with type of this alarm",
               1, {{"alarm_type", state::alarm_name(alarm.type)}, {"server_id", hex(alarm.member.value)}});
}

void add_store(telemetry::Page& page, const node::Node& node) {
  mvcc::KeyspaceStats k = node.keyspace().stats();
  mvcc::WatchStats w = node.watches().hub().stats();
  node::NodeStatus status = node.status();
  page.gauge("etcd_debugging_mvcc_keys_total", "Total number of keys.", static_cast<double>(k.keys));
  page.gauge("etcd_debugging_mvcc_current_revision", "The current revision of store.",
             static_cast<double>(node.keyspace().revision()));
  page.gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction in store.",
             static_cast<double>(node.keyspace().compact_revision()));
  page.counter("etcd_debugging_mvcc_db_compaction_keys_total", "Total number of db keys compacted.",
               static_cast<double>(k.compact_keys_dropped_total));
  page.gauge("fairlead_keep_versions_keys",
             "Keys with a limit on retained versions (keep-versions). A key whose limit was removed counts until "
             "compaction reaches its oldest retained version.",
             static_cast<double>(k.keys_limited));
  page.counter("fairlead_keep_versions_dropped_total",
               "Revisions dropped by per-key limits on retained versions (keep-versions).",
               static_cast<double>(k.versions_dropped_total));
  page.counter("etcd_debugging_mvcc_events_total", "Total number of events sent by this member.",
               static_cast<double>(w.events_total));
  page.gauge("etcd_debugging_mvcc_watcher_total", "Total number of watchers.", static_cast<double>(w.watchers));
  page.gauge("etcd_debugging_mvcc_slow_watcher_total", "Total number of unsynced slow watchers.",
             static_cast<double>(w.cursors));
  page.gauge("etcd_debugging_mvcc_watch_stream_total", "Total number of watch streams.",
             static_cast<double>(w.streams));
  page.gauge("etcd_debugging_mvcc_pending_events_total", "Total number of pending events to be sent.",
             static_cast<double>(w.pending_events));
  page.counter("etcd_mvcc_put_total", "Total number of puts seen by this member.", static_cast<double>(k.puts_total));
  page.gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "The total size of put kv pairs seen by this member.",
             static_cast<double>(k.put_bytes_total));
  page.counter("etcd_mvcc_delete_total", "Total number of deletes seen by this member.",
               static_cast<double>(k.deletes_total));
  page.counter("etcd_mvcc_range_total", "Total number of ranges seen by this member.",
               static_cast<double>(k.ranges_total));
  page.counter("etcd_mvcc_txn_total", "Total number of txns seen by this member.", static_cast<double>(k.txns_total));
  page.gauge("etcd_mvcc_db_total_size_in_bytes", "Total size of the underlying database physically allocated in bytes.",
             static_cast<double>(status.db_size_bytes));
  page.gauge("etcd_mvcc_db_total_size_in_use_in_bytes",
             "Total size of the underlying database logically in use in bytes.",
             static_cast<double>(status.db_size_in_use_bytes));
  page.gauge("fairlead_keyspace_index_bytes", "Memory used by the key index, including the keys.",
             static_cast<double>(k.bytes_index + k.bytes_keys));
  page.gauge("fairlead_keyspace_tail_bytes", "Size of applied writes not yet flushed to the data files.",
             static_cast<double>(k.bytes_tail));
  page.gauge("fairlead_keyspace_cache_bytes", "Size of the key-value records in memory, cached or awaiting a flush.",
             static_cast<double>(k.bytes_cached));
  page.gauge("fairlead_keyspace_revisions",
             "Key versions in the in-memory index, including those that record a deletion.",
             static_cast<double>(k.revisions));
  page.gauge("fairlead_leases", "Current number of leases.", static_cast<double>(k.leases));
}

void add_v2(telemetry::Page& page, const node::Node& node) {
  namespace v2 = state::v2;
  const node::V2Stats& s = node.v2().stats();
  const v2::Tree& tree = node.state().v2();
  auto of = [&s](v2::Action action) { return s.actions.at(static_cast<size_t>(action)); };
  // As in etcd, an action is listed once it has happened.
  auto count = [&page](const char* name, const char* help, std::string_view action, uint64_t n) {
    if (n > 0) page.counter(name, help, n, {{"action", std::string(action)}});
  };
  const auto [gets_failed, gets] = of(v2::Action::kGet);
  const auto [recursive_failed, recursive] = s.recursive_gets;
  const char* help = "Total number of reads action by (get/getRecursive), local to this member.";
  count("etcd_debugging_store_reads_total", help, "get", gets + gets_failed - recursive - recursive_failed);
  count("etcd_debugging_store_reads_total", help, "getRecursive", recursive + recursive_failed);
  help = "Failed read actions by (get/getRecursive), local to this member.";
  count("etcd_debugging_store_reads_failed_total", help, "get", gets_failed - recursive_failed);
  count("etcd_debugging_store_reads_failed_total", help, "getRecursive", recursive_failed);
  constexpr std::array kWrites = {v2::Action::kSet,    v2::Action::kCreate,         v2::Action::kUpdate,
                                  v2::Action::kDelete, v2::Action::kCompareAndSwap, v2::Action::kCompareAndDelete};
  help = "Total number of writes (e.g. set/compareAndDelete) seen by this member.";
  for (v2::Action a : kWrites) count("etcd_debugging_store_writes_total", help, action_name(a), of(a)[0] + of(a)[1]);
  help = "Failed write actions (e.g. set/compareAndDelete), seen by this member.";
  for (v2::Action a : kWrites) count("etcd_debugging_store_writes_failed_total", help, action_name(a), of(a)[0]);
  page.counter("etcd_debugging_store_expires_total", "Total number of expired keys.", of(v2::Action::kExpire)[1]);
  page.counter("etcd_debugging_store_watch_requests_total",
               "Total number of incoming watch requests (new or reestablished).", s.watch_requests);
  page.gauge("etcd_debugging_store_watchers", "Count of currently active watchers.", s.watchers);
  page.gauge("fairlead_v2_bytes", "Size of the v2 store that counts against its quota.", tree.bytes());
  page.gauge("fairlead_v2_history_bytes", "Size of the v2 events that are kept for waitIndex.", tree.history().bytes());
  page.gauge("fairlead_v2_nodes", "Keys and directories in the v2 store.", tree.nodes());
  page.gauge("fairlead_v2_quota_bytes", "Quota of the v2 store.", node.config().v2_quota_bytes);
  page.counter("fairlead_v2_watchers_dropped_total",
               "v2 watchers that were closed because they fell behind the event history.", s.watchers_dropped);
  page.counter("fairlead_v2_writes_refused_total",
               "v2 writes rejected because of their size, the v2 quota, a NOSPACE alarm, or a member without v2 "
               "support.",
               s.writes_refused);
  page.counter("fairlead_v2_auth_refused_total", "v2 requests rejected because an authentication queue was full.",
               s.auth_refused);
}

void add_watch_sends(telemetry::Page& page, const node::WatchSendStats& s) {
  const std::string name = "etcd_debugging_server_watch_send_loop_";
  page.histogram(name + "control_stream_duration_seconds",
                 "Time to send a watch created or canceled response, averaged per event loop iteration.",
                 s.seconds[node::WatchSendStats::kControl]);
  page.histogram(name + "watch_stream_duration_seconds",
                 "Time to send a response with events, averaged per event loop iteration.",
                 s.seconds[node::WatchSendStats::kEvents]);
  page.histogram(name + "watch_stream_duration_per_event_seconds",
                 "Time to send one watch event, averaged per event loop iteration.", s.per_event);
  page.histogram(name + "progress_duration_seconds",
                 "Time to send a progress notification, averaged per event loop iteration.",
                 s.seconds[node::WatchSendStats::kProgress]);
}

void add_disk(telemetry::Page& page, const node::Node& node, std::string_view log_mode) {
  const storage::LogStats& log = node.log().stats();
  storage::StoreStats store = node.store().stats();
  const node::Stats& s = node.stats();
  page.histogram("etcd_disk_wal_fsync_duration_seconds", "The latency distributions of durable log writes.",
                 storage::kSyncBucketsSeconds, log.sync_buckets, log.sync_seconds_sum);
  // Write and sync are one operation here.
  page.histogram("etcd_disk_wal_write_duration_seconds", "The latency distributions of durable log writes.",
                 storage::kSyncBucketsSeconds, log.sync_buckets, log.sync_seconds_sum);
  page.gauge("etcd_disk_wal_write_bytes_total", "Total number of bytes written in WAL.",
             static_cast<double>(log.bytes));
  page.histogram("etcd_disk_backend_commit_duration_seconds",
                 "The latency distributions of checkpoints, the equivalent of etcd's backend commits.", s.checkpoint);
  page.histogram("etcd_snap_fsync_duration_seconds",
                 "The latency distributions of syncing the manifest, which lists the data files.",
                 store.manifest_syncs);
  page.histogram("etcd_snap_db_fsync_duration_seconds",
                 "The latency distributions of fsyncing the files of a received snapshot.", store.received_syncs);
  page.gauge("etcd_mvcc_db_open_read_transactions",
             "Open reads that pin data files: snapshots, backups, watch history and hashes.",
             static_cast<double>(store.readers));
  page.gauge("fairlead_log_mode", "Always 1. The 'mode' label has the I/O method used to write the WAL.", 1,
             {{"mode", std::string(log_mode)}});
  page.counter("fairlead_log_syncs_total", "Batches synced to the WAL.", static_cast<double>(log.syncs));
  page.counter("fairlead_log_entries_total", "Entries written to the WAL.", static_cast<double>(log.entries));
  page.gauge("fairlead_log_segments", "WAL segment files in use.", static_cast<double>(log.segments));
  page.counter("fairlead_log_torn_tails_cut_total",
               "Incomplete writes that were removed from the end of the WAL at startup.",
               static_cast<double>(log.torn_tails_cut));
  page.gauge("fairlead_damaged_files", "Data files in use that are known to be damaged.",
             static_cast<double>(store.damage_found));
  page.counter("fairlead_snapshot_throttled_seconds_total",
               "Time that sending snapshots to other members was delayed by the --fairlead-snapshot-rate limit.",
               static_cast<double>(s.snapshot_throttled_ns) / 1e9);
  page.counter("fairlead_scrub_passes_total",
               "Completed background checksum scans of all data files.",
               static_cast<double>(node.scrubber().stats().passes));
  page.counter("fairlead_scrub_read_bytes_total", "Bytes read by the background checksum scan of data files.",
               static_cast<double>(node.scrubber().stats().bytes_read));
  page.gauge("fairlead_scrub_remaining_bytes",
             "Bytes left in the running checksum scan of data files, or 0 if no scan is running.",
             static_cast<double>(node.scrubber().stats().bytes_remaining));
  page.gauge("fairlead_segments", "Data segment files in use.", static_cast<double>(store.segments));
  const storage::SegmentSizes sizes = node.store().pin_manifest().sizes();
  page.gauge("fairlead_segments_bytes", "Size of the data segments on disk.", static_cast<double>(sizes.bytes));
  page.gauge("fairlead_segments_uncompressed_bytes", "Size of the data segments before compression.",
             static_cast<double>(sizes.uncompressed_bytes));
  page.gauge("fairlead_segments_compressible_bytes", "Size of the data segments that are not compressed yet.",
             static_cast<double>(sizes.compressible_bytes));
  page.gauge("fairlead_segments_dead_bytes", "Estimated size of the obsolete records in data segments.",
             static_cast<double>(store.dead_bytes));
  page.gauge("fairlead_segments_dead_files", "Files that list the obsolete records of data segments.",
             static_cast<double>(store.dead_files));
  const storage::CleanerStats& clean = node.checkpointer().cleaner_stats();
  page.gauge("etcd_disk_defrag_inflight", "Whether or not a defragmentation requested by a client is in progress.",
             clean.round_running);
  page.histogram("etcd_disk_backend_defrag_duration_seconds",
                 "The latency distribution of defragmentations requested by clients.", s.defragment);
  page.gauge("fairlead_cleaner_running", "1 while background defragmentation is rewriting data segments.",
             clean.running);
  page.counter("fairlead_cleaner_runs_total", "Completed background defragmentation runs.",
               static_cast<double>(clean.runs));
  page.counter("fairlead_cleaner_runs_failed_total",
               "Defragmentation runs aborted by a write error, damaged data or replaced segments.",
               static_cast<double>(clean.runs_failed));
  page.counter("fairlead_cleaner_segments_in_total", "Data segments rewritten or deleted by defragmentation.",
               static_cast<double>(clean.segments_in));
  page.counter("fairlead_cleaner_segments_out_total", "Data segments created by defragmentation.",
               static_cast<double>(clean.segments_out));
  page.counter("fairlead_cleaner_read_bytes_total", "Bytes read by defragmentation.",
               static_cast<double>(clean.bytes_read));
  page.counter("fairlead_cleaner_written_bytes_total", "Bytes written by defragmentation.",
               static_cast<double>(clean.bytes_written));
  page.counter("fairlead_cleaner_freed_bytes_total", "Disk space freed by defragmentation.",
               static_cast<double>(clean.bytes_freed));
  page.counter("fairlead_cleaner_records_dropped_total", "Obsolete records removed by defragmentation.",
               static_cast<double>(clean.records_dropped));
  page.counter("fairlead_cleaner_pauses_total", "Times that defragmentation paused because WAL writes were slow.",
               static_cast<double>(clean.pauses));
  page.counter("fairlead_checkpoints_total", "Checkpoints of the applied state written to disk.",
               static_cast<double>(s.checkpoints));
  page.counter("fairlead_cold_reads_total", "Values read from disk because they were not cached.",
               static_cast<double>(s.cold_reads));
  page.gauge("fairlead_cold_reads_waiting", "Reads waiting for their values to be loaded from disk.",
             static_cast<double>(node.reads().fetches_waiting()));
  page.gauge("fairlead_reads_waiting_for_turn", "Reads of many keys that are waiting for their client's turn.",
             static_cast<double>(node.reads().waiting_for_turn()));
  page.gauge("fairlead_writes_waiting_for_turn", "Writes that are waiting for their client's turn to be proposed.",
             static_cast<double>(node.proposals().window().waiting()));
  page.counter("fairlead_apply_parks_total",
               "Raft entries that could not be applied until a value had been read from disk.",
               static_cast<double>(s.apply_parks));
  page.counter("fairlead_snapshots_sent_total", "Snapshots sent to other members.",
               static_cast<double>(s.snapshots_sent));
  page.counter("fairlead_snapshots_installed_total", "Snapshots installed from the leader.",
               static_cast<double>(s.snapshots_installed));
}

void add_response_budget(telemetry::Page& page, const node::ReadBudget::Stats& s) {
  page.gauge("fairlead_response_budget_bytes", "Memory budget for responses; large reads wait while it is exhausted.",
             static_cast<double>(s.bytes_max));
  page.gauge("fairlead_response_bytes",
             "Memory used by responses that are being built or that clients have not read yet.",
             static_cast<double>(s.bytes));
  page.gauge("fairlead_large_reads_waiting", "Reads waiting for response memory.", static_cast<double>(s.waiting));
  page.counter("fairlead_large_read_waits_total", "Times that a read had to wait for response memory.",
               static_cast<double>(s.waits));
  page.counter("fairlead_large_reads_refused_total",
               "Reads rejected because the wait for response memory timed out or its queue was full.",
               static_cast<double>(s.refused));
  page.counter("fairlead_slow_readers_dropped_total",
               "Connections of slow clients that were closed to free response memory.",
               static_cast<double>(s.readers_dropped));
}

void add_tls(telemetry::Page& page, const std::vector<TlsSide>& all) {
  std::vector<TlsSide> sides;
  for (const TlsSide& side : all)
    if (side.context) sides.push_back(side);
  for (const TlsSide& side : sides) {
    const tls::Stats& s = side.server->tls_stats();
    for (auto [result, count] :
         {std::pair{"ok", s.ok}, std::pair{"failed", s.failed}, std::pair{"timeout", s.timed_out},
          std::pair{"pushed_out", s.pushed_out}, std::pair{"not_tls", s.not_tls}})
      page.counter("fairlead_tls_handshakes_total", "TLS handshakes of accepted connections, by result.",
                   static_cast<double>(count), {{"side", side.name}, {"result", result}});
  }
  for (const TlsSide& side : sides)
    page.counter("fairlead_tls_resumed_total", "TLS handshakes that resumed a session.",
                 static_cast<double>(side.server->tls_stats().resumed), {{"side", side.name}});
  for (const TlsSide& side : sides)
    page.counter("fairlead_tls_handshake_seconds_total", "Total duration of successful TLS handshakes.",
                 side.server->tls_stats().seconds, {{"side", side.name}});
  for (const TlsSide& side : sides)
    page.gauge("fairlead_tls_handshakes_open", "TLS handshakes in progress.",
               static_cast<double>(side.server->tls_stats().open), {{"side", side.name}});
  for (const TlsSide& side : sides)
    page.counter("fairlead_tls_reloads_total", "Successful reloads of changed TLS files.",
                 static_cast<double>(side.context->reloads()), {{"side", side.name}});
  for (const TlsSide& side : sides)
    page.counter("fairlead_tls_reload_failures_total", "Failed reloads of changed TLS files.",
                 static_cast<double>(side.context->reload_failures()), {{"side", side.name}});
  for (const TlsSide& side : sides)
    page.gauge("fairlead_tls_certificate_not_after_seconds", "Expiry of this member's certificate, in Unix time.",
               static_cast<double>(side.context->not_after_seconds()), {{"side", side.name}});
}

}  // namespace

// Answered at once, without a worker: when the disk is so slow that all of them wait for it, somebody looks at this
// page.
void Metrics::serve(net::HttpReplyPtr reply) {
  net::HttpResponse r = net::HttpResponse::text(200, text());
  node_.take_iteration_longest_ns();
  r.content_type = "text/plain; version=0.0.4; charset=utf-8";
  reply->send(std::move(r));
}

std::string Metrics::text() {
  io::Nanos began = world_.loop->now_precise();
  telemetry::Page page;
  add_server(page, node_);
  add_operations(page, node_.stats());
  add_promotions(page, node_.stats());
  page.gauge("fairlead_member_replacement_in_progress",
             "1 from a ReplaceMember call until the old member is removed and the new one is a voter.",
             node_.state().change_log().replacement.has_value());
  add_store(page, node_);
  add_v2(page, node_);
  add_alarms(page, node_);
  add_compaction(page, node_.stats());
  add_leases(page, node_.stats());
  add_watch_sends(page, node_.stats().watch_sends);
  add_disk(page, node_, world_.disk->log_mode());
  telemetry::add_network_metrics(page, node_, server_);
  telemetry::add_memory_metrics(page, node_, server_);
  if (const node::ReadBudget* budget = node_.reads().budget()) add_response_budget(page, budget->stats());
  add_tls(page, tls_sides_);
  for (const ClientVersion& v : sources_.admission.client_versions())
    page.counter("etcd_server_client_requests_total", "The total number of client requests per client version.",
                 static_cast<double>(v.calls),
                 {{"type", v.unary ? "unary" : "stream"}, {"client_api_version", v.version}});
  if (client_router_)
    telemetry::add_call_metrics(page, *client_router_, server_ && server_->options().measure_handling);
  sources_.health.add_metrics(page);
  page.histogram("etcd_mvcc_hash_duration_seconds", "The latency distribution of storage hash operation.",
                 sources_.maintenance.hash_seconds());
  page.histogram("etcd_mvcc_hash_rev_duration_seconds",
                 "The latency distribution of storage hash by revision operation.",
                 sources_.maintenance.hash_kv_seconds());
  page.histogram("etcd_disk_backend_snapshot_duration_seconds", "The latency distribution of backend snapshots.",
                 sources_.snapshots.seconds);
  for (const Feature& f : features_)
    page.gauge("etcd_server_feature_enabled", "Whether or not a feature is enabled. 1 is enabled, 0 is not.", f.enabled,
               {{"name", f.name}, {"stage", f.stage}});
  page.gauge("fairlead_gateway_watch_cache_bytes",
             "Size of the JSON watch events that the gateway caches to share between watchers.",
             watch_lines_ ? static_cast<double>(watch_lines_->held_bytes()) : 0);
  page.gauge("fairlead_watch_backlog_full", "1 while writes are delayed because too many watch events are unsent.",
             node_.watches().hub().backlog_full());
  page.gauge("fairlead_apply_delay_seconds", "Time for which a committed entry has been waiting to be applied.",
             static_cast<double>(node_.progress().apply_delay()) / 1e9);
  page.gauge("fairlead_write_stall_seconds", "Time for which a pending log write or commit has made no progress.",
             static_cast<double>(node_.progress().write_stall()) / 1e9);
  page.counter("fairlead_slow_leader_transfers_total",
               "Leadership transfers that this member started because it applied entries too slowly.",
               static_cast<double>(node_.stats().slow_leader_transfers));
  page.gauge("fairlead_history_bytes", "The part of the quota that old revisions use, which a compaction can free.",
             static_cast<double>(node_.keyspace().stats().bytes_logical_older));
  page.gauge("fairlead_watch_compaction_delayed",
             "1 while compacted revisions are kept for watchers that have fallen behind.",
             node_.watches().hub().retained_revision().has_value());
  page.gauge("fairlead_logins_waiting", "Logins that wait for their password to be checked.",
             static_cast<double>(sources_.passwords.waiting()));
  page.gauge("fairlead_snapshots_waiting", "Snapshot calls that wait until one of the running ones has ended.",
             static_cast<double>(sources_.snapshots.waiting.size()));
  page.gauge("fairlead_turn_longest_seconds",
             "The longest time that one event loop iteration spent on Raft, applying entries and serving watches "
             "since the last scrape.",
             static_cast<double>(node_.stats().iteration_longest_ns) / 1e9);
  page.gauge("fairlead_unix_time_seconds", "This member's clock at the time of the scrape, in Unix time.",
             static_cast<double>(world_.loop->wall_ms()) / 1e3);
  page.gauge("fairlead_build_info", "Always 1. The 'version' label has the running Fairlead version.", 1,
             {{"version", std::string(kFairleadVersion)}});
  page.gauge("fairlead_uptime_seconds", "Seconds since this process began to serve.",
             static_cast<double>(world_.loop->now() - started_at_) / 1e9);
  add_requests(page);
  if (add_extra_metrics_) add_extra_metrics_(page);
  telemetry::add_process_metrics(page, io::process_stats());
  page.gauge("fairlead_metrics_page_seconds", "Event loop time spent on the previous metrics scrape.", scrape_seconds_);
  scrape_seconds_ = static_cast<double>(world_.loop->now_precise() - began) / 1e9;
  return page.text();
}

void Metrics::add_requests(telemetry::Page& page) const {
  page.counter("fairlead_slow_requests_total", "Calls that took longer than --warning-unary-request-duration.",
               static_cast<double>(sources_.requests.slow_total()));
  if (watchdog_)
    page.counter("fairlead_loop_stalls_total",
                 "Times that the event loop was blocked for 5 s or more, which makes health probes return 503.",
                 static_cast<double>(watchdog_->stalls()));
  if (!sources_.tracer) return;
  const telemetry::ExportStats& s = sources_.tracer->exporter().stats();
  page.counter("fairlead_trace_spans_exported_total", "Spans accepted by the trace collector.",
               static_cast<double>(s.exported));
  const char* help = "Spans dropped because of a full queue, a collector error or too many concurrent requests.";
  page.counter("fairlead_trace_spans_dropped_total", help, static_cast<double>(s.dropped_full), {{"reason", "queue"}});
  page.counter("fairlead_trace_spans_dropped_total", help, static_cast<double>(s.dropped_failed),
               {{"reason", "collector"}});
  page.counter("fairlead_trace_spans_dropped_total", help, static_cast<double>(sources_.tracer->dropped()),
               {{"reason", "calls"}});
  page.counter("fairlead_trace_export_failures_total", "Calls to the trace collector that failed.",
               static_cast<double>(s.failures));
  page.gauge("fairlead_trace_spans_queued", "Spans waiting to be exported.",
             static_cast<double>(sources_.tracer->exporter().queued()));
}

}  // namespace fairlead::api
