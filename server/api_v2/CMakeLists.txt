find_package(nlohmann_json REQUIRED)
fairlead_library(fairlead_api_v2
  SOURCES
    api.cc
    form.cc
    json.cc
    key_request.cc
    keys.cc
    path.cc
    response.cc
    watchers.cc
  DEPS fairlead_base fairlead_net fairlead_node fairlead_identity nlohmann_json::nlohmann_json)
fairlead_precompile(fairlead_api_v2 server/node/node.h server/api_v2/response.h)
fairlead_test(api_v2_request_test SOURCES request_test.cc DEPS fairlead_api_v2)
fairlead_fuzz(v2_keys SOURCES v2_keys_fuzz.cc DEPS fairlead_api_v2)
