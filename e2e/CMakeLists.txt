# Programs of the end-to-end tests that are in C++.
if(TARGET Deps::httplib)
  add_subdirectory(clients/cpp)
endif()
