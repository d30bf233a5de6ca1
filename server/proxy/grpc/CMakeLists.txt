fairlead_library(fairlead_proxy_grpc
  SOURCES grpc_proxy.cc keep_alive_proxy.cc kv_proxy.cc member_list.cc name_space.cc proxy_pages.cc read_only.cc watch_hub.cc
    watch_proxy.cc
  DEPS fairlead_proxy_common fairlead_proxy_leasing nlohmann_json::nlohmann_json)
