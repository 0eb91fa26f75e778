# SPDX-License-Identifier: Apache-2.0
# The scenario cmake_fetch_content adds this folder to its project.
add_executable(deep deep.cc)
hardtack_protos(deep forum.proto)
target_link_libraries(deep PRIVATE hardtack::hardtack)
