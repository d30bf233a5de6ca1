# gRPC C++ fits here: a few calls a second, and its stubs are the public API itself.
fairlead_library(fairlead_member
  COLD_SOURCES registry.cc replication.cc auth.cc grpc_client.cc members_hash.cc silence_log.cc
  DEPS fairlead_base fairlead_timeline fairlead_proto_grpc OpenSSL::Crypto)
fairlead_reuse_headers(fairlead_member fairlead_proto_grpc)
fairlead_test(member_test SOURCES member_test.cc DEPS fairlead_member)
