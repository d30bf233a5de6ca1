# fairlead_proto: messages only. fairlead_proto_grpc: gRPC C++ client stubs besides, for ctl, the operator and bench;
# the server does not link it.
set(names kv auth rpc fairlead replication console lock election health reflection otlp)
set(out ${CMAKE_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${out})
foreach(name ${names})
  add_custom_command(
    OUTPUT ${out}/proto/${name}.pb.cc ${out}/proto/${name}.pb.h
    COMMAND ${FAIRLEAD_PROTOC} -I ${CMAKE_SOURCE_DIR} --cpp_out=${out} proto/${name}.proto
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${CMAKE_SOURCE_DIR}/proto/kv.proto ${CMAKE_SOURCE_DIR}/proto/auth.proto ${CMAKE_SOURCE_DIR}/proto/rpc.proto
            ${CMAKE_SOURCE_DIR}/proto/${name}.proto)
  list(APPEND sources ${out}/proto/${name}.pb.cc)
endforeach()
# The generated files define the same local names, so each is a translation unit of its own.
add_library(fairlead_proto STATIC ${sources})
target_include_directories(fairlead_proto PUBLIC ${CMAKE_SOURCE_DIR} ${out})
fairlead_mark_cold(${out}/proto/console.pb.cc ${out}/proto/health.pb.cc ${out}/proto/reflection.pb.cc)
target_compile_options(fairlead_proto PRIVATE -w)
fairlead_precompile(fairlead_proto google/protobuf/generated_message_bases.h google/protobuf/reflection_ops.h google/protobuf/wire_format.h)
target_link_libraries(fairlead_proto PUBLIC Deps::protobuf)

foreach(name rpc fairlead replication console lock election)
  add_custom_command(
    OUTPUT ${out}/proto/${name}.grpc.pb.cc ${out}/proto/${name}.grpc.pb.h
    COMMAND ${FAIRLEAD_PROTOC} -I ${CMAKE_SOURCE_DIR} --grpc_out=${out} --plugin=protoc-gen-grpc=${FAIRLEAD_GRPC_PLUGIN} proto/${name}.proto
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${CMAKE_SOURCE_DIR}/proto/kv.proto ${CMAKE_SOURCE_DIR}/proto/auth.proto ${CMAKE_SOURCE_DIR}/proto/rpc.proto
            ${CMAKE_SOURCE_DIR}/proto/${name}.proto)
  list(APPEND grpc_sources ${out}/proto/${name}.grpc.pb.cc)
endforeach()
fairlead_library(fairlead_proto_grpc COLD_SOURCES ${grpc_sources} DEPS fairlead_proto Deps::grpc)
target_compile_options(fairlead_proto_grpc PRIVATE -w)
fairlead_precompile(fairlead_proto_grpc ${fairlead_cold_headers} filesystem grpcpp/grpcpp.h proto/rpc.grpc.pb.h)
