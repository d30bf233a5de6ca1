if(FAIRLEAD_FAILPOINTS)
  set(failpoints fairlead_failpoints)
endif()
fairlead_binary(fairlead
  SOURCES main.cc
  DEPS fairlead_allocator ${failpoints} ${fairlead_hot_libraries} fairlead_proxy_grpc fairlead_proxy_leasing
    fairlead_proxy_common fairlead_proxy_tcp fairlead_import fairlead_commands fairlead_bootstrap fairlead_process)
# The same program answers to etcd's name.
add_custom_command(TARGET fairlead POST_BUILD COMMAND ${CMAKE_COMMAND} -E create_symlink fairlead ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/etcd)
