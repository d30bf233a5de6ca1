fairlead_library(fairlead_bootstrap
  COLD_SOURCES bootstrap.cc rebootstrap.cc join.cc quorum_probe.cc
  DEPS fairlead_config fairlead_discovery fairlead_net fairlead_node fairlead_import nlohmann_json::nlohmann_json)
fairlead_test(join_test SOURCES join_test.cc DEPS tls_test_pki fairlead_bootstrap fairlead_io)
