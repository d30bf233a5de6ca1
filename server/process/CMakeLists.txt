fairlead_library(fairlead_process
  COLD_SOURCES environment.cc exit_reason.cc notify.cc
  DEPS fairlead_allocator fairlead_config fairlead_io)
fairlead_test(notify_test SOURCES notify_test.cc DEPS fairlead_process)

# A separate library, because it replaces operator new.
fairlead_library(fairlead_allocator SOURCES allocator.cc)
if(FAIRLEAD_SANITIZE)  # The sanitizers have their own operator new.
  target_compile_definitions(fairlead_allocator PRIVATE FAIRLEAD_SANITIZED)
else()
  fairlead_test(allocator_test SOURCES allocator_test.cc DEPS fairlead_allocator)
endif()

add_subdirectory(settings)
add_subdirectory(commands)
