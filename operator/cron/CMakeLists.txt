fairlead_library(fairlead_cron COLD_SOURCES cron.cc rule.cc DEPS fairlead_base)
target_link_libraries(fairlead_cron PRIVATE Deps::absl_time)
fairlead_test(cron_test SOURCES cron_test.cc DEPS fairlead_cron)
