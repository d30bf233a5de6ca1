# The operator itself on the simulated server.
if(FAIRLEAD_TESTS)
  fairlead_library(fairlead_operator_testing
    COLD_SOURCES api_judge.cc backup_checker.cc backup_scenarios.cc crash_scenarios.cc gitops_scenarios.cc
      fault_forks_for_test.cc raft_members.cc
      raft_members_client.cc raft_members_discovery.cc raft_members_process.cc raft_members_start.cc raft_members_tls.cc
      kubelet.cc pair_scenarios.cc replication_pods.cc replication_scenarios.cc snapshot_jobs.cc world_for_test.cc
    DEPS fairlead_controller fairlead_apiserver fairlead_raft fairlead_state GTest::gtest)
  fairlead_test(apisim_test SOURCES raft_members_test.cc sim_test.cc DEPS fairlead_operator_testing)
  fairlead_test(crd_contract_test SOURCES crd_contract_test.cc crd_fields_test.cc DEPS fairlead_operator_testing)
  fairlead_long_test(operator_reconcile_test SOURCES operations_test.cc reconcile_test.cc tls_test.cc DEPS fairlead_operator_testing)
  # One program, several ctest entries, so that they run side by side.
  fairlead_binary(operator_crash_matrix_test
    COLD_SOURCES crash_matrix_test.cc backups_test.cc
    DEPS fairlead_operator_testing GTest::gtest GTest::gtest_main)
  set_target_properties(operator_crash_matrix_test PROPERTIES FAIRLEAD_PROFILE test RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  set(parts bootstrap pod volume member budget cluster quorum image journal scale TLS backup restore total orphans recreated bad standby archive pair)
  list(JOIN parts "*:*/" named)
  foreach(part ${parts} others)
    set(filter "*/${part}*")
    if(part STREQUAL others)
      set(filter "-*/${named}*")
    endif()
    add_test(NAME operator_crash_matrix_${part} COMMAND operator_crash_matrix_test "--gtest_filter=${filter}"
      WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    set_tests_properties(operator_crash_matrix_${part} PROPERTIES TIMEOUT $<IF:$<BOOL:${CMAKE_CROSSCOMPILING}>,18000,1800>)
  endforeach()
  if(FAIRLEAD_PLANTED)
    fairlead_binary(operator_planted_rules SOURCES planted_rules_test.cc
      DEPS fairlead_operator_testing fairlead_plan_worlds GTest::gtest GTest::gtest_main)
    set_target_properties(operator_planted_rules PROPERTIES FAIRLEAD_PROFILE test RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  endif()
endif()
