fairlead_library(fairlead_import
  SOURCES backup.cc directory.cc import.cc limit_list.cc public_snapshot.cc rewrite.cc survivor.cc
  COLD_SOURCES entries.cc etcd_member.cc etcd_wal.cc takeover.cc v2_bucket.cc v2_cluster.cc v2_records.cc v2_replay.cc v2_request.cc
    v2_snap.cc etcd_files.cc placeholder.cc
  DEPS fairlead_base fairlead_io fairlead_bolt fairlead_storage fairlead_mvcc fairlead_raft fairlead_state fairlead_peer
    nlohmann_json::nlohmann_json)
fairlead_test(import_test
  SOURCES import_test.cc limit_list_test.cc etcd_files_test.cc public_snapshot_test.cc survivor_test.cc entries_test.cc
  DEPS fairlead_import node_test_cluster)
