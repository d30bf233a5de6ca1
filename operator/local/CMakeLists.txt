# Preloaded into the programs of pods, which need not have a sanitizer's runtime.
add_library(fairlead_pod_resolver MODULE pod_resolver.cc)
target_compile_options(fairlead_pod_resolver PRIVATE -fno-sanitize=all -fno-exceptions -g0)
target_link_options(fairlead_pod_resolver PRIVATE -fno-sanitize=all -s LINKER:--as-needed)

file(GLOB crds CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/manifests/crds/*.yaml)
add_custom_command(OUTPUT embedded.cc
  COMMAND ${CMAKE_COMMAND} "-Dcrds=${crds}" -Dresolver=$<TARGET_FILE:fairlead_pod_resolver> -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${crds} fairlead_pod_resolver embed.cmake
  VERBATIM)

fairlead_library(fairlead_local
  COLD_SOURCES table.cc access.cc admission.cc api_extension.cc command.cc console.cc container.cc control_plane.cc discovery.cc files.cc
    kubelet.cc local.cc network.cc pod.cc pod_logs.cc probe.cc process.cc protobuf_body.cc service_proxy.cc services.cc
    volumes.cc
  COLD_SOURCES ${CMAKE_CURRENT_BINARY_DIR}/embedded.cc
  DEPS fairlead_apiserver fairlead_kube)
target_link_libraries(fairlead_local PRIVATE Deps::boost)
target_link_libraries(fairlead_local PRIVATE OpenSSL::SSL OpenSSL::Crypto Threads::Threads)

fairlead_binary(fairlead-local COLD_SOURCES main.cc DEPS fairlead_local build_info CLI11::CLI11)

fairlead_test(operator_local_test SOURCES local_test.cc DEPS fairlead_local)
