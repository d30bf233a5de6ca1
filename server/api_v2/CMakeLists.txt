fairlead_library(fairlead_api_v2
  SOURCES api.cc auth_guard.cc auth_passwords.cc auth_rules.cc form.cc json.cc key_request.cc keys.cc response.cc watchers.cc
  COLD_SOURCES auth.cc auth_listings.cc auth_plans.cc auth_records.cc auth_writer.cc members.cc members_request.cc stats.cc
  DEPS fairlead_base fairlead_net fairlead_node fairlead_identity nlohmann_json::nlohmann_json OpenSSL::Crypto)
fairlead_reuse_headers(fairlead_api_v2 fairlead_node)
fairlead_test(api_v2_test SOURCES request_test.cc auth_rules_test.cc auth_test.cc DEPS fairlead_api_v2 node_test_cluster)
fairlead_fuzz(v2_keys SOURCES v2_keys_fuzz.cc DEPS fairlead_api_v2)
