find_package(OpenSSL REQUIRED)
fairlead_library(fairlead_ctl_client
  COLD_SOURCES address.cc bulk.cc changes.cc client.cc load.cc metrics.cc outage.cc session.cc watch_stream.cc wire.cc
    srv.cc  # last, because <resolv.h> defines macros such as DELETE
  DEPS fairlead_ctl_cli fairlead_proto_grpc OpenSSL::SSL OpenSSL::Crypto resolv)
