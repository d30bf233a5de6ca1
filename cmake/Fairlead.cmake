# Helpers that every folder's CMakeLists.txt uses:
#
#   fairlead_library(NAME SOURCES... DEPS...)   a static library, headers included as "server/raft/raft.h"
#   fairlead_test(NAME SOURCES... DEPS...)      a GoogleTest program, run by ctest
#   fairlead_long_test(NAME SOURCES... DEPS...) the same for many seeds or crash points; the first run leaves it to the gate
#   fairlead_binary(NAME SOURCES... DEPS...)    a program in build/<preset>/bin
#   fairlead_benchmark(NAME SOURCES... DEPS...) a program that is built by name, or with FAIRLEAD_BENCHMARKS
#   fairlead_fuzz(NAME SOURCES... DEPS...)      a fuzz target (fuzz/README.md); elsewhere a test over its corpus
#   fairlead_precompile(NAME HEADER...)         headers that several translation units of a target share
#   fairlead_reuse_headers(NAME OWNER)          uses those of OWNER, a dependency with the same compiler options
#
# Each SOURCES list is compiled as one translation unit, so its files must not define the same local name. The keyword may be
# repeated. COLD_SOURCES is the same with less optimization and without line numbers, for code that does not run for each request or
# key. docs/decisions/0023-unity-builds.md has the measurements.

add_compile_options(-Wall -Wextra -Wshadow -Wnon-virtual-dtor -Wimplicit-fallthrough
  -Werror=return-type -Werror=unused-result -fno-omit-frame-pointer
  # a build path in a binary would make two builds of one commit differ
  -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
# Both baselines include the CRC32C instructions. A processor that is named in CXXFLAGS takes precedence.
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set(baseline x86-64-v2)
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  set(baseline armv8-a+crc)
  # Members on both architectures must compute identical results.
  add_compile_options(-fsigned-char -ffp-contract=off -Wno-psabi)
else()
  message(FATAL_ERROR "Fairlead supports x86-64 and arm64, not ${CMAKE_SYSTEM_PROCESSOR}")
endif()
if(NOT CMAKE_CXX_FLAGS MATCHES "-m(arch|cpu)=")
  add_compile_options(-march=${baseline})
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13)
  add_compile_options(-Wno-dangling-reference)  # It reports every lookup that takes a temporary key and returns a reference.
endif()
if(FAIRLEAD_SANITIZE)
  add_compile_options(-fsanitize=${FAIRLEAD_SANITIZE} -fno-sanitize-recover=all)
  # A third of the time to compile instrumented code goes into clang's optimizing back end.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    add_compile_options("SHELL:-mllvm -fast-isel" "SHELL:-mllvm -optimize-regalloc=false" "SHELL:-mllvm -regalloc=fast"
      "SHELL:-Xclang -fno-pch-timestamp")  # ccache restores a precompiled header for files of another age
  endif()
  add_link_options(-fsanitize=${FAIRLEAD_SANITIZE})
endif()
if(FAIRLEAD_PLANTED)
  add_compile_definitions(FAIRLEAD_PLANTED=1)
endif()
if(FAIRLEAD_FAILPOINTS)
  add_compile_definitions(FAIRLEAD_FAILPOINTS=1)
endif()

include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=mold FAIRLEAD_MOLD)
if(FAIRLEAD_MOLD AND NOT FAIRLEAD_SANITIZE)
  add_link_options(-fuse-ld=mold)
endif()
if(FAIRLEAD_UNITY AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # gcc takes the files of a unity build for headers, and warns about their anonymous namespaces.
  add_compile_options(-Wno-subobject-linkage)
  # The compiler collects no garbage below 1 GiB.
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()

# Below -O2, gcc 12 reports std::variant and std::optional as uninitialized.
set(fairlead_cold_options $<$<CONFIG:RelWithDebInfo>:-Og> $<$<CONFIG:RelWithDebInfo>:-g0>
  $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
# Designated initializers leave the rest at its default on purpose.
set(fairlead_test_options ${fairlead_cold_options} $<$<CONFIG:Debug>:-O0> -Wno-missing-field-initializers)

set(fairlead_hot_headers algorithm array charconv deque functional map memory optional set span string unordered_map variant vector)
set(fairlead_cold_headers ${fairlead_hot_headers} chrono mutex thread nlohmann/json.hpp)
set(fairlead_test_headers ${fairlead_cold_headers} fstream random gtest/gtest.h)

# The targets of a profile (hot, cold or test) have the same compiler options, so they can share one precompiled header.
function(fairlead_apply_profile target)
  get_target_property(profile ${target} FAIRLEAD_PROFILE)
  target_compile_options(${target} PRIVATE ${fairlead_${profile}_options})
  get_target_property(own_headers ${target} PRECOMPILE_HEADERS)
  # clang rejects a precompiled header when options such as -pthread or -fsanitize differ.
  if(own_headers OR NOT FAIRLEAD_PRECOMPILE OR NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    return()
  endif()
  get_target_property(owner ${target} FAIRLEAD_HEADERS_OWNER)
  if(NOT owner)
    set(owner ${profile}_headers)
  endif()
  if(NOT TARGET ${owner})
    file(CONFIGURE OUTPUT ${owner}.cc CONTENT "")
    add_library(${owner} OBJECT ${CMAKE_CURRENT_BINARY_DIR}/${owner}.cc)
    target_compile_options(${owner} PRIVATE ${fairlead_${profile}_options})
    if(profile STREQUAL "test")
      target_link_libraries(${owner} PRIVATE GTest::gtest)
    endif()
    fairlead_precompile(${owner} ${fairlead_${profile}_headers})
  endif()
  target_precompile_headers(${target} REUSE_FROM ${owner})
endfunction()

# Adds FILES to a target as one translation unit. CMake's UNITY_BUILD writes absolute paths, with which ccache could not share
# objects between checkouts.
function(fairlead_add_unit target kind files)
  list(LENGTH files count)
  if(FAIRLEAD_UNITY AND count GREATER 1)
    set(text)
    foreach(file ${files})
      cmake_path(ABSOLUTE_PATH file)
      string(REPLACE "${CMAKE_BINARY_DIR}/generated/" "" path "${file}")
      string(REPLACE "${CMAKE_SOURCE_DIR}/" "" path "${path}")
      string(APPEND text "#include \"${path}\"\n")
    endforeach()
    # They stay sources of the target, so that generated ones are written first.
    target_sources(${target} PRIVATE ${files})
    set_source_files_properties(${files} PROPERTIES HEADER_FILE_ONLY ON)
    list(GET files 0 first)
    cmake_path(GET first FILENAME first)
    set(files ${CMAKE_CURRENT_BINARY_DIR}/${target}.unity/${first})
    file(CONFIGURE OUTPUT ${files} CONTENT "${text}" @ONLY)
  endif()
  target_sources(${target} PRIVATE ${files})
  get_target_property(profile ${target} FAIRLEAD_PROFILE)
  if(kind STREQUAL "COLD_SOURCES" AND profile STREQUAL "hot")
    fairlead_mark_cold(${files})
  endif()
endfunction()

# Compiles some files of an optimized target like COLD_SOURCES. Only gcc accepts the target's precompiled header for them.
function(fairlead_mark_cold)
  set_source_files_properties(${ARGN} PROPERTIES COMPILE_OPTIONS "${fairlead_cold_options}")
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set_source_files_properties(${ARGN} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
  endif()
endfunction()

# Applies the lists SOURCES, COLD_SOURCES and DEPS to a target.
function(fairlead_fill_target target visibility)
  if("SOURCES" IN_LIST ARGN)
    set_target_properties(${target} PROPERTIES FAIRLEAD_PROFILE hot)
  else()
    set_target_properties(${target} PROPERTIES FAIRLEAD_PROFILE cold)
  endif()
  # At the end of the folder, because the profile may still change, and the target may get a precompiled header of its own.
  cmake_language(EVAL CODE "cmake_language(DEFER CALL fairlead_apply_profile ${target})")
  set(kind "")
  set(items "")
  foreach(word ${ARGN} END)
    if(NOT word MATCHES "^(SOURCES|COLD_SOURCES|DEPS|END)$")
      list(APPEND items ${word})
      continue()
    elseif(kind STREQUAL "DEPS")
      target_link_libraries(${target} ${visibility} ${items})
    elseif(items)
      fairlead_add_unit(${target} ${kind} "${items}")
    endif()
    set(kind ${word})
    set(items "")
  endforeach()
  target_include_directories(${target} ${visibility} ${CMAKE_SOURCE_DIR})
endfunction()

function(fairlead_library name)
  add_library(${name} STATIC)
  fairlead_fill_target(${name} PUBLIC ${ARGN})
endfunction()

function(fairlead_binary name)
  add_executable(${name})
  fairlead_fill_target(${name} PRIVATE ${ARGN} DEPS Threads::Threads)
endfunction()

function(fairlead_benchmark name)
  fairlead_binary(${name} ${ARGN})
  if(NOT FAIRLEAD_BENCHMARKS)
    set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL TRUE)
  endif()
endfunction()

# Each of these targets builds the tests that have its name as their ctest label. e2e/testing.md describes the tiers.
add_custom_target(first_run_tests)
add_custom_target(gate_tests)

function(fairlead_test name)
  fairlead_add_test(first_run_tests ${name} ${ARGN})
endfunction()

function(fairlead_long_test name)
  fairlead_add_test(gate_tests ${name} ${ARGN})
endfunction()

function(fairlead_add_test tier name)
  if(NOT FAIRLEAD_TESTS)
    return()
  endif()
  fairlead_binary(${name} ${ARGN} DEPS GTest::gtest GTest::gtest_main)
  set_target_properties(${name} PROPERTIES FAIRLEAD_PROFILE test RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  # One ctest entry a program: a thousand process starts cost more than they tell.
  add_test(NAME ${name} COMMAND ${name} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES TIMEOUT $<IF:$<BOOL:${CMAKE_CROSSCOMPILING}>,3000,300> LABELS ${tier})
  add_dependencies(${tier} ${name})
endfunction()

# Each file still names what it needs: the build for failpoints, which has only the server, is without this.
# CMakePresets.json gives ccache what it needs for this. Its depend mode hashes headers with their comments, as
# "#pragma once" does: a precompiled header from before an edited comment would declare everything twice.
function(fairlead_precompile name)
  if(NOT FAIRLEAD_PRECOMPILE OR NOT TARGET ${name})
    return()
  endif()
  list(TRANSFORM ARGN REPLACE "(.+)" "<\\1>")
  target_precompile_headers(${name} PRIVATE ${ARGN})
endfunction()

function(fairlead_reuse_headers name owner)
  set_target_properties(${name} PROPERTIES FAIRLEAD_HEADERS_OWNER ${owner})
endfunction()

function(fairlead_fuzz name)
  set(target ${name}_fuzz)
  if(FAIRLEAD_FUZZ)
    fairlead_binary(${target} ${ARGN})
    target_link_options(${target} PRIVATE -fsanitize=fuzzer)
    set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/targets)
  elseif(FAIRLEAD_TESTS)
    fairlead_binary(${target} ${ARGN} DEPS fuzz_replay GTest::gtest)  # for the definitions of the precompiled header
    set_target_properties(${target} PROPERTIES FAIRLEAD_PROFILE test RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    add_test(NAME ${target}_corpus COMMAND ${target} ${CMAKE_SOURCE_DIR}/fuzz/corpus/${name})
    set_tests_properties(${target}_corpus PROPERTIES TIMEOUT 120 LABELS gate_tests)
    add_dependencies(gate_tests ${target})
  endif()
endfunction()
