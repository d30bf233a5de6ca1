fairlead_library(fairlead_ctl_stream
  COLD_SOURCES cluster.cc source.cc
  DEPS fairlead_base fairlead_proto fairlead_state fairlead_mvcc)
fairlead_library(fairlead_ctl_stream_sources
  COLD_SOURCES sources/any_source.cc sources/connection.cc sources/etcd_source.cc sources/etcd_stream.cc sources/etcd_watch.cc
    sources/spool.cc sources/stop_monitor.cc
  DEPS fairlead_ctl_stream fairlead_ctl_client fairlead_bolt)
fairlead_reuse_headers(fairlead_ctl_stream_sources fairlead_proto_grpc)
