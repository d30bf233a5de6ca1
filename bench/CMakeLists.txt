# fairlead-bench: the load generator, the client side of our own net. fairlead-bench-grpc: the same put and read load
# through gRPC C++, as a second opinion.
fairlead_library(fairlead_bench_common
  SOURCES generator/messages.cc generator/options.cc generator/result.cc
  SOURCES kubernetes/kubernetes_objects.cc kubernetes/kubernetes_workload.cc
  DEPS fairlead_base)
fairlead_benchmark(fairlead-bench
  SOURCES generator/load.cc generator/auth_load.cc generator/closed_loop.cc generator/crowd.cc
  SOURCES generator/gateway_load.cc generator/lease_load.cc generator/paced_load.cc
  SOURCES generator/watch_lists_load.cc generator/probes.cc
  SOURCES kubernetes/kubernetes_cache.cc kubernetes/kubernetes_connections.cc
  SOURCES kubernetes/kubernetes_load.cc kubernetes/kubernetes_writer.cc
  SOURCES generator/flood_load.cc generator/list_load.cc generator/watch_load.cc zookeeper/zookeeper_load.cc
  DEPS fairlead_bench_common fairlead_net fairlead_io)
fairlead_benchmark(fairlead-bench-grpc SOURCES generator/load_grpc.cc DEPS fairlead_bench_common fairlead_proto_grpc)
fairlead_test(bench_test SOURCES generator/bench_test.cc kubernetes/kubernetes_test.cc
  DEPS fairlead_bench_common fairlead_proto Deps::zstd)
