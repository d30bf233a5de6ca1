fairlead_library(fairlead_mvcc
  SOURCES record.cc command.cc check.cc errors.cc proto_decode.cc cold.cc side.cc slots.cc tree.cc chunks.cc apply.cc read.cc upkeep.cc
    compaction_walk.cc load.cc keyspace.cc hash_rule.cc deadlines.cc lease.cc watch.cc watch_catch_up.cc
    history_limits.cc checkpoint.cc request_cost.cc key_store.cc lookup_cache.cc index_estimate.cc index_reader.cc copier.cc
  SOURCES prefix_usage.cc proto_encode.cc
  DEPS fairlead_base)
fairlead_test(mvcc_record_test SOURCES record_test.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_side_test SOURCES side_test.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_tree_test SOURCES tree_test.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_keyspace_test SOURCES keyspace_test.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_index_test SOURCES index_test.cc prefix_usage_test.cc DEPS fairlead_mvcc)
fairlead_benchmark(mvcc_bench SOURCES mvcc_bench.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_watch_test SOURCES watch_test.cc watch_fanout_test.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_lease_test SOURCES lease_test.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_keep_versions_test SOURCES keep_versions_test.cc DEPS fairlead_mvcc)
fairlead_test(mvcc_model_test SOURCES model_test.cc DEPS fairlead_mvcc)
