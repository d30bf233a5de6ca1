# Pure: base only, no JSON, no Kubernetes.
fairlead_library(fairlead_plan
  COLD_SOURCES report.cc adoption.cc agents.cc role_changes.cc earlier_data.cc rollout.cc spread.cc volumes.cc
    auth.cc automatic_restore.cc backups.cc bootstrap.cc certificates.cc discovery.cc failure.cc finalize.cc names.cc
    operation.cc placement.cc plan.cc recovery.cc repair.cc requests.cc restore.cc roll.cc round.cc scale.cc schedule.cc
    listings.cc pair.cc pair_status.cc reseed.cc services.cc storage.cc store_check.cc takeover.cc transport.cc upkeep.cc view.cc
  DEPS fairlead_base)

# For tests only.
fairlead_library(fairlead_plan_testing COLD_SOURCES notation.cc judge.cc DEPS fairlead_plan)
if(FAIRLEAD_TESTS)
  fairlead_library(fairlead_plan_worlds COLD_SOURCES world_for_test.cc DEPS fairlead_plan_testing GTest::gtest)
endif()
fairlead_test(plan_test SOURCES backups_test.cc conditions_test.cc plan_test.cc DEPS fairlead_plan_testing)
fairlead_long_test(plan_property_test SOURCES property_test.cc DEPS fairlead_plan_worlds)
