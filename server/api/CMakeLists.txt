fairlead_library(fairlead_api
  SOURCES access.cc admit.cc api.cc audit.cc auth.cc election.cc health.cc health_endpoints.cc http.cc identity.cc kv.cc kv_codec.cc
    lease.cc lock.cc maintenance.cc methods.cc metrics.cc pages.cc probe.cc rate_limits.cc snapshot.cc top.cc waiter.cc watch.cc
    audit_fields.cc call_audit.cc
  COLD_SOURCES debug_endpoints.cc local_logins.cc peer_endpoints.cc reflection.cc downgrade.cc members.cc replication.cc
  DEPS fairlead_base fairlead_proto fairlead_net fairlead_node fairlead_import nlohmann_json::nlohmann_json fairlead_identity
    fairlead_audit fairlead_limits fairlead_gateway fairlead_telemetry OpenSSL::Crypto)
fairlead_reuse_headers(fairlead_api fairlead_node)
fairlead_test(api_test
  SOURCES identity_test.cc jwt_test.cc kv_codec_test.cc probe_test.cc requests_test.cc
  SOURCES auth_test.cc
  SOURCES stream_test.cc
  DEPS fairlead_api node_test_cluster)
fairlead_fuzz(requests SOURCES requests_fuzz.cc DEPS fairlead_api)
fairlead_fuzz(calls SOURCES calls_fuzz.cc DEPS fairlead_api node_test_cluster)
