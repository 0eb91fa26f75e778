# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 4.4)
project(calculator C CXX)
set(CMAKE_CXX_STANDARD 23)

find_package(hardtack REQUIRED)

add_executable(calculator calculator.cc)
hardtack_protos(calculator calculator.proto)
target_link_libraries(calculator PRIVATE hardtack::hardtack)

add_executable(divide divide.cc)
hardtack_protos(divide calculator.proto)
target_link_libraries(divide PRIVATE hardtack::hardtack)
