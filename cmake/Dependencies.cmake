# Finds every dependency. Libraries that distributions package in different ways get a target named Deps::NAME.

function(fairlead_dependency name)
  add_library(Deps::${name} INTERFACE IMPORTED)
  target_link_libraries(Deps::${name} INTERFACE ${ARGN})
endfunction()

# fairlead_find(NAME HEADER [LIBRARY...]): defines Deps::NAME from a header and the first of the libraries that exists.
function(fairlead_find name header)
  find_path(${name}_INCLUDE_DIR ${header} REQUIRED)
  if(ARGN)
    find_library(${name}_LIBRARY NAMES ${ARGN} NAMES_PER_DIR REQUIRED)
  endif()
  fairlead_dependency(${name} ${${name}_LIBRARY})
  target_include_directories(Deps::${name} INTERFACE ${${name}_INCLUDE_DIR})
endfunction()

# Sets archive_NAME to the path of libNAME.a.
function(fairlead_find_archive name)
  find_library(archive_${name} lib${name}.a PATHS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES})
  find_library(archive_${name} lib${name}.a PATHS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
  mark_as_advanced(archive_${name})
endfunction()

# fairlead_find_grpc_archives(NAME MODULE...): defines Deps::NAME from pkg-config modules, with gRPC's own libraries as archives.
function(fairlead_find_grpc_archives name)
  # One query of gRPC's dependencies takes seconds, and pkg_check_modules makes more than a dozen.
  if(NOT ${name}_library_names)
    execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --static --libs-only-l ${ARGN} OUTPUT_VARIABLE flags COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX REPLACE " -l" " " flags " ${flags}")
    separate_arguments(flags UNIX_COMMAND "${flags}")
    list(REMOVE_DUPLICATES flags)
    set(${name}_library_names "${flags}" CACHE INTERNAL "")
  endif()
  set(archives)
  set(shared)
  foreach(library ${${name}_library_names})
    fairlead_find_archive(${library})
    if(archive_${library} AND library MATCHES "^(grpc|gpr|address_sorting|absl|upb|re2|cares)")
      list(APPEND archives ${archive_${library}})
    else()
      list(APPEND shared ${library})
    endif()
  endforeach()
  fairlead_dependency(${name} -Wl,--start-group ${archives} -Wl,--end-group ${shared})  # The archives depend on each other.
endfunction()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
# glibc needs -pthread only for linking. As a compile option it would make the precompiled headers unusable.
set_property(TARGET Threads::Threads PROPERTY INTERFACE_COMPILE_OPTIONS "")
find_package(OpenSSL 3.0 REQUIRED)
find_package(ZLIB REQUIRED)
find_package(nlohmann_json 3.11 REQUIRED)
fairlead_find(boost boost/beast.hpp)
fairlead_find(crypt crypt.h crypt)
fairlead_find(curl curl/curl.h)  # base/http/curl.cc loads the library at run time.
fairlead_find(nghttp2 nghttp2/nghttp2.h nghttp2)
fairlead_find(uring liburing.h uring)
fairlead_find(yaml yaml-cpp/yaml.h yaml-cpp)
fairlead_find(zstd zstd.h zstd)
set(FAIRLEAD_CURL_ARCHIVE "" CACHE FILEPATH "for FAIRLEAD_STATIC: a libcurl.a that depends only on OpenSSL")

find_program(FAIRLEAD_PROTOC protoc REQUIRED)
find_program(FAIRLEAD_GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
# Protobuf 22 and later depend on Abseil, which only their own package file declares. Debian does not install that file.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf REQUIRED)
endif()
fairlead_find_archive(protobuf)
fairlead_find_archive(grpc++)
if(FAIRLEAD_STATIC_GRPC AND archive_protobuf AND archive_grpc++ AND NOT Protobuf_DIR)
  # Loading their sixty shared libraries takes longer than most fairleadctl commands.
  fairlead_dependency(protobuf ${archive_protobuf} Threads::Threads)
  fairlead_find_grpc_archives(grpc grpc++ re2)  # gRPC does not declare the dependencies of RE2.
  target_link_libraries(Deps::grpc INTERFACE Deps::protobuf)
  fairlead_find_grpc_archives(absl_time absl_time)  # The shared library would be a second copy in the operator.
  fairlead_find(pugixml pugixml.hpp libpugixml.a pugixml)
else()
  find_package(gRPC CONFIG REQUIRED)
  find_package(absl CONFIG REQUIRED)
  fairlead_dependency(protobuf protobuf::libprotobuf)
  fairlead_dependency(grpc gRPC::grpc++)
  fairlead_dependency(absl_time absl::time)
  fairlead_find(pugixml pugixml.hpp pugixml)
  # Their ABI depends on NDEBUG, and packages are built with it. Fairlead's own checks do not depend on it.
  if(Protobuf_DIR)
    add_compile_definitions(NDEBUG)
  endif()
endif()

if(FAIRLEAD_OPERATOR)
  find_package(CLI11 REQUIRED)
  find_package(prometheus-cpp CONFIG REQUIRED COMPONENTS core)
  find_package(httplib CONFIG QUIET)
  if(httplib_FOUND)
    fairlead_dependency(httplib httplib::httplib anl)  # Before glibc 2.34, getaddrinfo_a is in libanl.
    target_compile_definitions(Deps::httplib INTERFACE CPPHTTPLIB_OPENSSL_SUPPORT)
  else()
    pkg_check_modules(httplib REQUIRED IMPORTED_TARGET cpp-httplib)  # Debian compiles it into a library.
    fairlead_dependency(httplib PkgConfig::httplib)
  endif()
endif()

if(FAIRLEAD_TESTS)
  find_package(GTest REQUIRED)
endif()
if(FAIRLEAD_BENCHMARKS)
  find_package(benchmark REQUIRED)
else()
  find_package(benchmark QUIET)
endif()
