fairlead_library(fairlead_audit SOURCES files.cc line.cc log.cc repeats.cc search.cc DEPS fairlead_base fairlead_io)
target_link_libraries(fairlead_audit PRIVATE nlohmann_json::nlohmann_json)
fairlead_test(audit_test SOURCES log_test.cc DEPS fairlead_audit fairlead_io_sim nlohmann_json::nlohmann_json)
