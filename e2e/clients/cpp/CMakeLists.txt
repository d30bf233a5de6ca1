# The client program in C++ of e2e/clients.
fairlead_binary(fairlead-client-cases
  COLD_SOURCES main.cc client.cc basics.cc services.cc
  DEPS fairlead_base fairlead_proto_grpc Deps::httplib OpenSSL::SSL OpenSSL::Crypto)
set_target_properties(fairlead-client-cases PROPERTIES EXCLUDE_FROM_ALL TRUE)
