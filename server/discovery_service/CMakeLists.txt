fairlead_library(fairlead_discovery_service
  COLD_SOURCES endpoints.cc rejection.cc registry.cc service.cc status_page.cc token.cc tracker.cc v2_protocol.cc v3_keys.cc v3_protocol.cc
    v3_watch.cc waits.cc
  DEPS fairlead_base fairlead_api fairlead_api_v2 fairlead_net fairlead_node fairlead_proto fairlead_telemetry)
