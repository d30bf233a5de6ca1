find_package(PkgConfig REQUIRED)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
find_package(Boost 1.74 REQUIRED)

find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)

fairlead_library(fairlead_net
  SOURCES client.cc connection.cc deadlines.cc grpc_call.cc grpc_wire.cc gzip.cc h2_memory.cc h2_page.cc h2_session.cc out_queue.cc
    router.cc server.cc ws_frame.cc ws_session.cc
  SOURCES http1_session.cc http_connection.cc http_exchange.cc
  DEPS fairlead_base fairlead_tls PkgConfig::NGHTTP2 OpenSSL::SSL OpenSSL::Crypto ZLIB::ZLIB)
target_include_directories(fairlead_net PRIVATE ${Boost_INCLUDE_DIRS})

fairlead_test(net_test
  SOURCES server_test.cc bad_input_test.cc parts_test.cc real_test.cc tls_test.cc websocket_test.cc
  SOURCES client_test.cc
  SOURCES gzip_test.cc
  DEPS tls_test_pki fairlead_net fairlead_io)

# Microbenchmark, by hand: build/bin/net_bench. Left out where Google Benchmark is not installed.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  fairlead_binary(net_bench SOURCES net_bench.cc DEPS fairlead_net fairlead_io benchmark::benchmark)
  set_target_properties(net_bench PROPERTIES EXCLUDE_FROM_ALL TRUE)
endif()
fairlead_fuzz(h2 SOURCES h2_fuzz.cc DEPS fairlead_net)
fairlead_fuzz(http1 SOURCES http1_fuzz.cc DEPS fairlead_net)
fairlead_fuzz(websocket SOURCES websocket_fuzz.cc DEPS fairlead_net)
