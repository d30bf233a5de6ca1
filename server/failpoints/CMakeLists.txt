# See base/failpoint.h. The parser is tested in every build, but linked only with FAIRLEAD_FAILPOINTS.
fairlead_library(fairlead_failpoint_terms SOURCES failpoint_terms.cc DEPS fairlead_base fairlead_config)
fairlead_test(failpoint_terms_test SOURCES failpoint_terms_test.cc DEPS fairlead_failpoint_terms)
if(FAIRLEAD_FAILPOINTS)
  fairlead_library(fairlead_failpoints SOURCES failpoints.cc DEPS fairlead_failpoint_terms Threads::Threads)
  target_link_libraries(fairlead_failpoints PRIVATE Deps::boost)
endif()
