fairlead_library(fairlead_limits
  SOURCES rate_limiter.cc limits.cc limits_file.cc
  DEPS fairlead_base fairlead_node fairlead_telemetry)
fairlead_reuse_headers(fairlead_limits fairlead_node)
target_link_libraries(fairlead_limits PRIVATE Deps::yaml)
fairlead_test(limits_test SOURCES limits_test.cc DEPS fairlead_limits)
