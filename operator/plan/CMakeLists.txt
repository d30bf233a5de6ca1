# Pure: base only, no JSON, no Kubernetes.
fairlead_library(fairlead_plan
  COLD_SOURCES names.cc plan.cc report.cc round.cc view.cc
    backups/backups.cc backups/schedule.cc
    bootstrap/adoption.cc bootstrap/bootstrap.cc bootstrap/discovery.cc bootstrap/takeover.cc
    data/automatic_restore.cc data/candidates.cc data/data_table.cc data/left_behind.cc data/listings.cc data/positions.cc
    data/recovery.cc data/restore.cc data/restore_checks.cc data/restore_phases.cc data/store_search.cc
    members/failure.cc members/finalize.cc members/operation.cc members/repair.cc members/requests.cc members/scale.cc members/spread.cc
    pairs/agents.cc pairs/pair.cc pairs/pair_status.cc pairs/pair_table.cc pairs/pair_waits.cc pairs/reseed.cc
    pairs/role.cc pairs/role_changes.cc
    pods/placement.cc pods/roll.cc pods/rollout.cc pods/services.cc pods/storage.cc pods/upkeep.cc pods/volumes.cc
    security/auth.cc security/certificates.cc security/transport.cc
  DEPS fairlead_base fairlead_timeline)

# For tests only.
fairlead_library(fairlead_plan_testing COLD_SOURCES notation.cc judge.cc DEPS fairlead_plan)
if(FAIRLEAD_TESTS)
  fairlead_library(fairlead_plan_worlds COLD_SOURCES world_for_test.cc DEPS fairlead_plan_testing GTest::gtest)
endif()
fairlead_test(plan_test SOURCES backups/backups_test.cc conditions_test.cc plan_test.cc tables_test.cc DEPS fairlead_plan_testing)
fairlead_long_test(plan_property_test SOURCES property_test.cc DEPS fairlead_plan_worlds)
