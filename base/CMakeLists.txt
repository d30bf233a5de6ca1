fairlead_library(fairlead_base
  SOURCES backup_reason.cc bytes.cc check.cc codec.cc crc32c.cc retention.cc status.cc text.cc text_file.cc time.cc units.cc url.cc)
fairlead_test(base_test
  SOURCES backoff_test.cc base_test.cc retention_test.cc text_file_test.cc text_test.cc time_test.cc url_test.cc
    timeline/timeline_test.cc
  DEPS fairlead_base fairlead_timeline)

# Only the programs link this library, so a new commit relinks nothing else.
add_custom_target(commit BYPRODUCTS commit.cc COMMENT "Checking the git commit"
  COMMAND ${CMAKE_COMMAND} -P ${CMAKE_SOURCE_DIR}/cmake/Commit.cmake VERBATIM)
add_library(build_info STATIC ${CMAKE_CURRENT_BINARY_DIR}/commit.cc)
add_dependencies(build_info commit)
