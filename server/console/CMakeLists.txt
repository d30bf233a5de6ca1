set(assets no_assets.cc)
if(FAIRLEAD_CONSOLE)
  find_program(FAIRLEAD_NODE node NO_CMAKE_FIND_ROOT_PATH)
  find_program(FAIRLEAD_NPM npm NO_CMAKE_FIND_ROOT_PATH)
  if(NOT FAIRLEAD_NODE OR NOT FAIRLEAD_NPM)
    message(FATAL_ERROR "The web console needs Node.js 18 and npm. Install them, or set -DFAIRLEAD_CONSOLE=OFF.")
  endif()
  # The packages are installed in the build tree, so the source tree may be read-only.
  set(web ${CMAKE_CURRENT_SOURCE_DIR}/web)
  add_custom_command(OUTPUT node_modules.stamp
    COMMAND ${CMAKE_COMMAND} -E copy ${web}/package.json ${web}/package-lock.json ${web}/.npmrc .
    COMMAND ${FAIRLEAD_NPM} ci --omit=dev --loglevel=error
    COMMAND ${CMAKE_COMMAND} -E touch node_modules.stamp
    DEPENDS web/package.json web/package-lock.json
    COMMENT "Installing the web console's npm packages" VERBATIM)
  file(GLOB_RECURSE web_sources CONFIGURE_DEPENDS web/src/*)
  set(assets ${CMAKE_CURRENT_BINARY_DIR}/assets.cc)
  add_custom_command(OUTPUT ${assets}
    COMMAND ${FAIRLEAD_NODE} ${web}/build.mjs
    DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/node_modules.stamp web/build.mjs web/tsconfig.json ${web_sources}
    COMMENT "Bundling the web console" VERBATIM)
endif()

fairlead_library(fairlead_console
  SOURCES key_view.cc scans.cc surveyor.cc authors.cc browse.cc console.cc overview.cc pages.cc sampler.cc
  COLD_SOURCES audit_lines.cc ${assets}
  DEPS fairlead_api fairlead_diagnosis)
fairlead_reuse_headers(fairlead_console fairlead_node)
fairlead_test(console_test SOURCES console_test.cc DEPS fairlead_console node_test_cluster)
