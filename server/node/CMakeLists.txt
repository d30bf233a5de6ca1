fairlead_library(fairlead_node
  SOURCES alarm_changes.cc applier.cc autocompact.cc change_feed.cc checkpoint_policy.cc checkpointer.cc corruption_checker.cc
    etcd_import.cc fetcher.cc group_commit.cc handshake_check.cc hasher.cc history_guard.cc leadership.cc lessor.cc log_writer.cc member_replacer.cc
    membership_changes.cc peer_calls.cc peer_gate.cc progress_monitor.cc proposals.cc publisher.cc role_changes.cc timelines.cc
  SOURCES memory_check.cc memory_monitor.cc quotas.cc space_monitor.cc stages.cc node.cc range_stream.cc read_barrier.cc reads.cc
    recovery.cc removal.cc repair.cc replica.cc roster.cc snapshot_install.cc snapshot_receiver.cc snapshot_senders.cc
    start_guard.cc users.cc v2_store.cc version_monitor.cc watches.cc write_window.cc
  DEPS fairlead_base fairlead_raft fairlead_state fairlead_identity fairlead_mvcc fairlead_io fairlead_storage fairlead_peer)
if(FAIRLEAD_TESTS OR FAIRLEAD_FUZZ)
  fairlead_library(node_test_cluster COLD_SOURCES cluster_for_test.cc DEPS peer_message_tap fairlead_node fairlead_io_sim)
endif()
fairlead_test(node_test
  SOURCES snapshot_install_test.cc checkpoint_policy_test.cc cluster_test.cc collaborators_test.cc distance_test.cc feature_level_test.cc node_test.cc
    repair_test.cc space_test.cc stages_test.cc start_guard_test.cc v2_store_test.cc
  SOURCES auth_test.cc failover_test.cc fairness_test.cc memory_test.cc import_test.cc quotas_test.cc autocompact_test.cc
    change_feed_test.cc group_commit_test.cc handshake_check_test.cc read_barrier_test.cc snapshot_catch_up_test.cc
  DEPS node_test_cluster)
fairlead_precompile(fairlead_node server/node/replica.h)
