# The C++ examples are skipped if gRPC C++ is not installed.
if(TARGET fairlead_proto_grpc)
  fairlead_binary(example-subscribe COLD_SOURCES config/subscribe.cc DEPS fairlead_proto_grpc)
  set_target_properties(example-subscribe PROPERTIES EXCLUDE_FROM_ALL TRUE)
  set_target_properties(example-subscribe PROPERTIES OUTPUT_NAME subscribe RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
endif()
