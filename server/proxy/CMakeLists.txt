foreach(folder common tcp leasing grpc http)
  add_subdirectory(${folder})
endforeach()
fairlead_test(proxy_test
  SOURCES tcp/endpoint_pick_test.cc leasing/owned_keys_test.cc grpc/parts_test.cc tcp/tcp_proxy_test.cc grpc/watch_hub_test.cc
    common/endpoint_sync_test.cc http/http_forward_test.cc http/member_metrics_test.cc
  DEPS fairlead_proxy_tcp fairlead_proxy_grpc fairlead_proxy_http fairlead_io_sim)
