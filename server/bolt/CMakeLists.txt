fairlead_library(fairlead_bolt
  SOURCES format.cc etcd.cc inspect.cc reader.cc writer.cc
  DEPS fairlead_base fairlead_io fairlead_mvcc nlohmann_json::nlohmann_json)
fairlead_test(bolt_test SOURCES bolt_test.cc DEPS fairlead_bolt)
fairlead_fuzz(bolt SOURCES bolt_fuzz.cc DEPS fairlead_bolt)
