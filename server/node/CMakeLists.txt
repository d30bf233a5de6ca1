find_package(OpenSSL REQUIRED)
fairlead_library(fairlead_node
  SOURCES
    apply.cc
    auth.cc
    autocompact.cc
    checkpoint.cc
    cluster.cc
    corrupt.cc
    feature_level.cc
    hash.cc
    identity.cc
    leaderless.cc
    lease.cc
    node.cc
    pin.cc
    propose.cc
    public_snapshot.cc
    quota.cc
    range_stream.cc
    read.cc
    removal.cc
    repair.cc
    replay.cc
    snapshot.cc
    space.cc
    stages.cc
    start_guard.cc
    starts.cc
    turn.cc
    watch.cc
  DEPS fairlead_base fairlead_raft fairlead_state fairlead_identity fairlead_mvcc fairlead_io fairlead_bolt fairlead_storage fairlead_peer OpenSSL::Crypto)
if(FAIRLEAD_TESTS OR FAIRLEAD_FUZZ)
  fairlead_library(node_test_cluster SOURCES cluster_for_test.cc DEPS fairlead_node fairlead_io_sim)
endif()
fairlead_test(node_test SOURCES auth_test.cc cluster_test.cc distance_test.cc feature_level_test.cc node_test.cc public_snapshot_test.cc repair_test.cc space_test.cc stages_test.cc start_guard_test.cc DEPS node_test_cluster)
fairlead_test(autocompact_test SOURCES autocompact_test.cc DEPS fairlead_node fairlead_io_sim)
fairlead_precompile(fairlead_node server/node/node.h)
fairlead_precompile(node_test gtest/gtest.h server/node/cluster_for_test.h)
