cmake_minimum_required(VERSION 3.22)

if(NOT DEFINED ENV{CMAKE_BUILD_TYPE})
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "the build type")
endif()
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1" CACHE STRING "compiler flags of the default build type")
project(fairlead LANGUAGES CXX)
if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "Fairlead needs Linux. README.md shows how to run it with Docker.")
endif()

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

option(FAIRLEAD_TESTS "build unit tests" ON)
option(FAIRLEAD_BENCHMARKS "build the load generators and microbenchmarks" OFF)
option(FAIRLEAD_STATIC "install fully static fairlead, fairleadctl and kubectl-fairlead" OFF)
option(FAIRLEAD_STATIC_GRPC "link gRPC, Protobuf, Abseil and pugixml statically if their archives are installed" ON)
option(FAIRLEAD_PLANTED "compile in the planted bugs that the simulator must find; never in a release" OFF)
option(FAIRLEAD_FAILPOINTS "compile in the failpoints of base/failpoint.h; never in a release" OFF)
option(FAIRLEAD_OPERATOR "build the Kubernetes operator" ON)
option(FAIRLEAD_CONSOLE "embed the web console, which needs Node.js and npm to build" ON)
option(FAIRLEAD_PRECOMPILE "parse the headers that most of a target's files need once" ON)
option(FAIRLEAD_UNITY "compile each list of sources as one translation unit" ON)
option(FAIRLEAD_FUZZ "build the fuzz targets, with clang" OFF)

include(cmake/Dependencies.cmake)
include(cmake/Fairlead.cmake)

if(FAIRLEAD_TESTS)
  enable_testing()
  fairlead_library(fuzz_replay COLD_SOURCES fuzz/replay_main.cc)
endif()

# Of a template that several objects instantiate, the linker keeps the first copy. Programs whose speed matters link these
# libraries first, so that no copy from COLD_SOURCES replaces an optimized one. The last two have COLD_SOURCES of their own.
set(fairlead_hot_libraries server_member telemetry gateway node peer storage state mvcc raft identity net tls io base proto api api_v2)
list(TRANSFORM fairlead_hot_libraries PREPEND fairlead_)

# One library per folder; the link lists are the layer rule of ARCHITECTURE.md.
# A folder appears here when it has content. Ninja compiles them in this order, and the small units of ctl keep all CPUs busy at the end.
set(folders
  base base/backup_key base/dns base/http base/timeline base/x509
  server/raft server/mvcc server/state
  server/io server/bolt server/storage
  server/tls server/net server/peer server/identity
  proto server/diagnosis
  server/gateway server/node server/telemetry server/api server/api_v2 server/discovery server/proxy
  server/audit server/limits server/import server/discovery_service server/console server/member
  server/config server/bootstrap server/process server/failpoints server/sim server/main
  operator/plan operator/crd operator/kube operator/member operator/pki operator/cron
  operator/controller operator/main operator/apiserver operator/sim operator/local operator/kubectl
  ctl/cli ctl/client ctl/doctor ctl/snapshot ctl/stream ctl/backup ctl/replication ctl/verbs ctl/v2 ctl
  bench e2e examples)
foreach(folder ${folders})
  if(EXISTS ${CMAKE_SOURCE_DIR}/${folder}/CMakeLists.txt)
    if(folder MATCHES "^operator/" AND NOT FAIRLEAD_OPERATOR)
      continue()
    endif()
    if(NOT FAIRLEAD_TESTS AND folder STREQUAL "server/sim")
      add_subdirectory(${folder} EXCLUDE_FROM_ALL)
    else()
      add_subdirectory(${folder})
    endif()
    # The folders after it have no fuzz target, and coverage counters slow their tests down.
    if(FAIRLEAD_FUZZ AND folder STREQUAL "server/main")
      add_compile_options(-fno-sanitize=fuzzer-no-link)
    endif()
  endif()
endforeach()

include(cmake/Static.cmake)
include(cmake/Install.cmake)
