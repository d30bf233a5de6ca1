fairlead_library(fairlead_mvcc
  SOURCES record.cc command.cc check.cc errors.cc proto_decode.cc cold.cc side.cc slots.cc tree.cc chunks.cc apply.cc read.cc upkeep.cc
    compaction_walk.cc load.cc keyspace.cc hash_rule.cc deadlines.cc lease.cc watch.cc watch_catch_up.cc
    history_limits.cc checkpoint.cc request_cost.cc key_store.cc lookup_cache.cc index_estimate.cc index_reader.cc copier.cc
  SOURCES prefix_usage.cc proto_encode.cc
  DEPS fairlead_base)
fairlead_test(mvcc_test
  SOURCES record_test.cc side_test.cc keyspace_test.cc index_test.cc prefix_usage_test.cc keep_versions_test.cc lease_test.cc
  SOURCES watch_test.cc watch_fanout_test.cc model_test.cc tree_test.cc
  DEPS fairlead_mvcc)
fairlead_benchmark(mvcc_bench SOURCES mvcc_bench.cc DEPS fairlead_mvcc)
