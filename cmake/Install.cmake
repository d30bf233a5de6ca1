# The rules of `cmake --install`.
include(GNUInstallDirs)

foreach(program fairlead fairleadctl kubectl-fairlead fairlead-operator fairlead-local)
  if(FAIRLEAD_STATIC AND TARGET static_${program})
    install(TARGETS static_${program})
  elseif(TARGET ${program})
    install(TARGETS ${program})
  endif()
endforeach()
