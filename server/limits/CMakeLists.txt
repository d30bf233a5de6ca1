fairlead_library(fairlead_limits
  SOURCES rate_limiter.cc
  COLD_SOURCES limits.cc limits_file.cc
  DEPS fairlead_base fairlead_node fairlead_telemetry)
target_link_libraries(fairlead_limits PRIVATE Deps::yaml)
fairlead_test(limits_test SOURCES limits_test.cc DEPS fairlead_limits)
