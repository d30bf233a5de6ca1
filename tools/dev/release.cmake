# Speeds up the build of an earlier release (release.sh) by precompiling the main header of each library.
# cmake/Fairlead.cmake does the same, but the release may predate that.
function(precompile_release)
  foreach(one fairlead_api=server/api/api.h fairlead_node=server/node/node.h fairlead_storage=server/storage/store.h
          fairlead_mvcc=server/mvcc/keyspace.h fairlead_net=server/net/server.h fairlead_io=server/io/io.h)
    string(REPLACE "=" ";" one ${one})
    list(GET one 0 target)
    list(GET one 1 header)
    if(TARGET ${target})
      get_target_property(own ${target} PRECOMPILE_HEADERS)
      get_target_property(shared ${target} PRECOMPILE_HEADERS_REUSE_FROM)
      if(NOT own AND NOT shared)
        target_precompile_headers(${target} PRIVATE <${header}>)
        target_compile_options(${target} PRIVATE -fpch-preprocess)
      endif()
    endif()
  endforeach()
endfunction()
cmake_language(DEFER DIRECTORY ${CMAKE_SOURCE_DIR} CALL precompile_release)
