# fairlead-bench: the load generator, the client side of our own net. fairlead-bench-grpc: the same put and read load
# through gRPC C++, as a second opinion.
fairlead_library(fairlead_bench_common
  SOURCES messages.cc options.cc result.cc
  SOURCES kubernetes_objects.cc kubernetes_workload.cc
  DEPS fairlead_base)
fairlead_benchmark(fairlead-bench
  SOURCES load.cc auth_load.cc closed_loop.cc crowd.cc gateway_load.cc lease_load.cc paced_load.cc
  SOURCES watch_lists_load.cc probes.cc
  SOURCES kubernetes_cache.cc kubernetes_connections.cc kubernetes_load.cc kubernetes_writer.cc
  SOURCES list_load.cc watch_load.cc zookeeper_load.cc
  DEPS fairlead_bench_common fairlead_net fairlead_io)
fairlead_benchmark(fairlead-bench-grpc SOURCES load_grpc.cc DEPS fairlead_bench_common fairlead_proto_grpc)
fairlead_test(bench_test SOURCES bench_test.cc kubernetes_test.cc DEPS fairlead_bench_common fairlead_proto Deps::zstd)
