fairlead_library(fairlead_raft
  SOURCES types.cc log.cc progress.cc failover.cc raft.cc follower.cc leader.cc
  SOURCES invariants.cc
  DEPS fairlead_base)
if(FAIRLEAD_TESTS)
  fairlead_library(raft_test_cluster SOURCES cluster_for_test.cc DEPS fairlead_raft)
endif()
fairlead_test(raft_test SOURCES random_test.cc cost_test.cc log_test.cc retention_test.cc DEPS raft_test_cluster)
fairlead_test(raft_interaction_test SOURCES interaction_test.cc DEPS raft_test_cluster)
