fairlead_library(fairlead_discovery
  COLD_SOURCES claim.cc client_srv.cc dns.cc http_call.cc slots.cc rendezvous.cc srv.cc token.cc token_url.cc
  DEPS fairlead_base fairlead_net fairlead_io fairlead_proto fairlead_dns)
target_link_libraries(fairlead_discovery PRIVATE nlohmann_json::nlohmann_json)
fairlead_test(discovery_test SOURCES discovery_test.cc token_url_test.cc DEPS fairlead_discovery fairlead_io_sim)
fairlead_fuzz(srv SOURCES srv_fuzz.cc DEPS fairlead_dns)
