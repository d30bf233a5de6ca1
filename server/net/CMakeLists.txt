fairlead_library(fairlead_net
  SOURCES client.cc connection.cc deadlines.cc grpc_call.cc grpc_wire.cc gzip.cc h2_frame.cc h2_input.cc h2_output.cc h2_page.cc
    h2_session.cc out_queue.cc router.cc server.cc ws_frame.cc ws_session.cc
    call_relay.cc connection_set.cc page_relay.cc reactor.cc stream_relay.cc
    http1_session.cc http_connection.cc http_exchange.cc origin.cc path.cc
  DEPS fairlead_base fairlead_tls Deps::nghttp2 OpenSSL::SSL OpenSSL::Crypto ZLIB::ZLIB)
target_link_libraries(fairlead_net PRIVATE Deps::boost)

fairlead_test(net_test
  SOURCES server_test.cc bad_input_test.cc parts_test.cc real_test.cc tls_test.cc websocket_test.cc
  SOURCES h2_test.cc gzip_test.cc threads_test.cc
  SOURCES client_test.cc
  DEPS tls_test_pki fairlead_net fairlead_io)

if(TARGET benchmark::benchmark)
  fairlead_benchmark(net_bench SOURCES net_bench.cc DEPS fairlead_net fairlead_io benchmark::benchmark)
endif()
fairlead_fuzz(h2 SOURCES h2_fuzz.cc DEPS fairlead_net)
fairlead_fuzz(http1 SOURCES http1_fuzz.cc DEPS fairlead_net)
fairlead_fuzz(websocket SOURCES websocket_fuzz.cc DEPS fairlead_net)
