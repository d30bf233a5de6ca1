fairlead_library(fairlead_ctl_client
  COLD_SOURCES address.cc bulk.cc changes.cc client.cc http_get.cc load.cc outage.cc session.cc srv.cc watch_stream.cc wire.cc
  DEPS fairlead_ctl_cli fairlead_diagnosis fairlead_dns fairlead_http fairlead_x509 fairlead_proto_grpc OpenSSL::SSL OpenSSL::Crypto)
fairlead_reuse_headers(fairlead_ctl_client fairlead_proto_grpc)
