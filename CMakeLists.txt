# SPDX-License-Identifier: Apache-2.0
# This file lets a CMake project use Hardtack by FetchContent or add_subdirectory();
# see docs/cpp.md.  It names no source file.  It runs make in the build folder, and
# only for the libraries that the project links.
cmake_minimum_required(VERSION 4.4)

file(STRINGS Makefile version REGEX "^VERSION +:= ")
string(REGEX MATCH "[0-9.]+" version "${version}")
project(hardtack VERSION ${version} LANGUAGES C)

include(cmake/build.cmake)
