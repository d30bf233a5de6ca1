fairlead_library(fairlead_commands
  COLD_SOURCES gateway_command.cc grpc_proxy_command.cc proxy_directory.cc proxy_mode.cc proxy_process.cc server_command.cc
    drop_in_warnings.cc etcd_swap.cc startup_probes.cc
  DEPS fairlead_proxy_tcp fairlead_proxy_grpc fairlead_proxy_http fairlead_bootstrap fairlead_settings fairlead_import build_info)
if(FAIRLEAD_FAILPOINTS)
  target_link_libraries(fairlead_commands PUBLIC fairlead_failpoints)
endif()
