# SPDX-License-Identifier: Apache-2.0
# Uses each target of an installed Hardtack; see cmake_scenarios.py.  The project
# does not enable C, as many C++ projects do not.
cmake_minimum_required(VERSION 4.4)
project(targets CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(WANTED 0.3 CACHE STRING "the arguments of find_package")
enable_testing()

find_package(hardtack ${WANTED} REQUIRED)
find_package(hardtack REQUIRED COMPONENTS entity gateway)

add_library(protos STATIC)
hardtack_protos(protos api/notes.proto note.proto IMPORT_DIRS api)
target_link_libraries(protos PUBLIC hardtack::plugin)

add_library(plugin MODULE plugin.cc)
target_link_libraries(plugin PRIVATE protos)

add_executable(addons addons.cc)
target_link_libraries(addons PRIVATE protos hardtack::postgres hardtack::gateway)
add_test(NAME addons COMMAND addons)

add_executable(simulated simulated.c)
target_link_libraries(simulated PRIVATE protos hardtack::test)
add_test(NAME simulated COMMAND simulated)

add_test(NAME program COMMAND hardtack::program --version)
