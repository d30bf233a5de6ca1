# The rules of `cmake --install`. The archives and Debian packages of a release take the component "data" from here.
include(GNUInstallDirs)

set(documented_programs)
foreach(program fairlead fairleadctl kubectl-fairlead fairlead-operator fairlead-local)
  if(NOT TARGET ${program})
    continue()
  elseif(FAIRLEAD_STATIC AND TARGET static_${program})
    install(TARGETS static_${program} COMPONENT programs)
  else()
    install(TARGETS ${program} COMPONENT programs)
  endif()
  list(APPEND documented_programs ${program})
endforeach()
list(REMOVE_ITEM documented_programs fairlead-local)  # Users run it as `fairlead-operator local`.
if(CMAKE_CROSSCOMPILING AND NOT CMAKE_CROSSCOMPILING_EMULATOR)
  message(STATUS "No man pages will be installed: generating them needs CMAKE_CROSSCOMPILING_EMULATOR")
  set(documented_programs)
endif()

configure_file(packaging/install.cmake.in install_data.cmake @ONLY)
install(SCRIPT ${CMAKE_BINARY_DIR}/install_data.cmake COMPONENT data)
install(FILES packaging/fairlead.sysusers DESTINATION lib/sysusers.d RENAME fairlead.conf COMPONENT data)
