# SPDX-License-Identifier: Apache-2.0
# Defines the targets of hardtackTargets.cmake for libraries that make builds on
# demand, with the compiler and the flags of the CMake project.

find_program(HARDTACK_MAKE NAMES gmake make REQUIRED)
find_program(HARDTACK_FLOCK flock REQUIRED)
find_package(PkgConfig REQUIRED)
if("${PROJECT_SOURCE_DIR}${PROJECT_BINARY_DIR}" MATCHES "[ \t#$%:;]")
  message(FATAL_ERROR "Hardtack is built by make, which cannot handle a space or one of #$%:; in "
    "\"${PROJECT_SOURCE_DIR}\" or \"${PROJECT_BINARY_DIR}\".  Set FETCHCONTENT_BASE_DIR to a folder without them.")
endif()

# A generator with several configurations gets one build for all of them.
get_property(several GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
if(several)
  set(type RELWITHDEBINFO)
endif()
string(JOIN " " compiler ${CMAKE_C_COMPILER_LAUNCHER} ${CMAKE_C_COMPILER} ${CMAKE_C_COMPILER_ARG1})
# A toolchain file gives these apart from the flags.  They become part of the compiler's command, which make also asks for its linker.
foreach(setting TARGET EXTERNAL_TOOLCHAIN)
  if(CMAKE_C_COMPILER_${setting} AND CMAKE_C_COMPILE_OPTIONS_${setting})
    string(APPEND compiler " ${CMAKE_C_COMPILE_OPTIONS_${setting}}${CMAKE_C_COMPILER_${setting}}")
  endif()
endforeach()
if(CMAKE_SYSROOT)
  string(APPEND compiler " --sysroot=${CMAKE_SYSROOT}")
endif()
# A toolchain file sets pkg-config's variables only while CMake configures, and make runs later.
set(environment)
foreach(name PKG_CONFIG_PATH PKG_CONFIG_LIBDIR PKG_CONFIG_SYSROOT_DIR)
  if(DEFINED ENV{${name}})
    list(APPEND environment "${name}=$ENV{${name}}")
  endif()
endforeach()
set(flags "${CMAKE_C_FLAGS} ${CMAKE_C_FLAGS_${type}}")
set(link_flags "${flags} ${CMAKE_SHARED_LINKER_FLAGS} ${CMAKE_SHARED_LINKER_FLAGS_${type}}")

# Each set of flags has a folder, so that going back to earlier flags compiles nothing.
string(MD5 hash "${compiler} ${link_flags}")
string(SUBSTRING ${hash} 0 8 hash)
set(build "${PROJECT_BINARY_DIR}/${hash}")
file(MAKE_DIRECTORY "${build}")

cmake_host_system_information(RESULT jobs QUERY NUMBER_OF_LOGICAL_CORES)
if("$ENV{CMAKE_BUILD_PARALLEL_LEVEL}" GREATER 0)
  set(jobs $ENV{CMAKE_BUILD_PARALLEL_LEVEL})
endif()

# The options of an outer make must not reach this one.  The lock keeps two targets
# from compiling the same file at once.  PB_EX would be the examples' protobuf code.
set(make ${CMAKE_COMMAND} -E env --unset=MAKEFLAGS --unset=MFLAGS --unset=MAKELEVEL ${environment}
  ${HARDTACK_FLOCK} ${PROJECT_BINARY_DIR}/make.lock
  ${HARDTACK_MAKE} -s -j${jobs} -C ${PROJECT_SOURCE_DIR} BUILD=${build} FETCHED=${PROJECT_BINARY_DIR}/deps
  "CC=${compiler}" "CFLAGS=${flags}" "LDFLAGS=${link_flags}" PKG_CONFIG=${PKG_CONFIG_EXECUTABLE} SAN= WERROR= PB_EX=)

function(_hardtack_ask result text)
  execute_process(COMMAND ${make} "--eval=answer: ; @echo ${text}" answer
    OUTPUT_VARIABLE words RESULT_VARIABLE status)
  if(NOT status EQUAL 0)
    message(FATAL_ERROR "${HARDTACK_MAKE} cannot read Hardtack's Makefile")
  endif()
  separate_arguments(words UNIX_COMMAND "${words}")
  set(${result} ${words} PARENT_SCOPE)
endfunction()

# A missing package is reported by its name here, and not by the compiler later.
_hardtack_ask(packages "$(DEPS)")
pkg_check_modules(hardtack_needs REQUIRED ${packages})

set(_hardtack_libdir "${build}")
set(_hardtack_includes "${PROJECT_SOURCE_DIR}/include" "${build}")
set(_hardtack_program "${build}/bin/hardtack")
set(_hardtack_version ${PROJECT_VERSION})
_hardtack_ask(_hardtack_soversion "$(SOVER)")
_hardtack_ask(_hardtack_test_libraries "$(RAFT_LIBS) $(LIBS)")
include(${CMAKE_CURRENT_LIST_DIR}/hardtackTargets.cmake)

function(_hardtack_build part)
  add_custom_target(hardtack_${part} COMMAND ${make} ${ARGN} BYPRODUCTS ${ARGN}
    COMMENT "Building hardtack::${part}" VERBATIM)
  add_dependencies(hardtack::${part} hardtack_${part})
endfunction()

foreach(part hardtack raft entity gateway postgres test program)
  get_target_property(file hardtack::${part} IMPORTED_LOCATION)
  _hardtack_build(${part} "${file}")
endforeach()

# A plugin needs only the generated headers.
_hardtack_ask(headers "$(foreach end,pb-c.h pb-ht.h,$(patsubst include/%.proto,$(BUILD)/%.$(end),$(wildcard include/hardtack/*.proto)))")
_hardtack_build(plugin ${headers})
foreach(part hardtack test)
  add_dependencies(hardtack_${part} hardtack_plugin)
endforeach()
