# For release_programs: an earlier release is built to run beside today's, and thrown away with the machine. What counts is how
# soon it is there: headers that most files of a library need are parsed once (as in cmake/Fairlead.cmake, which it may not have).
function(precompile_release)
  foreach(one fairlead_api=server/api/api.h fairlead_node=server/node/node.h fairlead_storage=server/storage/store.h
          fairlead_mvcc=server/mvcc/keyspace.h fairlead_net=server/net/server.h fairlead_io=server/io/io.h)
    string(REPLACE "=" ";" one ${one})
    list(GET one 0 target)
    list(GET one 1 header)
    if(TARGET ${target})
      get_target_property(own ${target} PRECOMPILE_HEADERS)
      if(NOT own)
        target_precompile_headers(${target} PRIVATE <${header}>)
        target_compile_options(${target} PRIVATE -fpch-preprocess)
      endif()
    endif()
  endforeach()
endfunction()
cmake_language(DEFER DIRECTORY ${CMAKE_SOURCE_DIR} CALL precompile_release)
