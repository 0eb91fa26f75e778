#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The benchmarks still run, and get all of their messages; how fast does not
# matter here.
set -e
bench=$(cd "$(dirname "$0")/../../bench" && pwd)
for enc in none cookie; do
    timeout 60 "$bench/link" rpc 64 0.05 $enc block 2
    timeout 60 "$bench/link" cast 1024 0.05 $enc
    timeout 60 "$bench/link" connect 3 $enc
    timeout 60 "$bench/link" memory 3 $enc
done
timeout 60 "$bench/link" paced 1000 0.05 unix
timeout 60 "$bench/traffic" bytes 3 5 0.02 none
timeout 60 "$bench/traffic" typed 2 3 0.02 cookie
timeout 60 "$bench/distance" group 100 remote
timeout 60 "$bench/mesh" group 20 0.02
timeout 60 "$bench/groups" 2 100
timeout 60 "$bench/groups" death 100
timeout 60 "$bench/local" pingpong 0.05
timeout 60 "$bench/local" used 10
timeout 60 "$bench/local" fanin 0.05 2
timeout 60 "$bench/crowd" skynet 1000
timeout 60 "$bench/crowd" beside 0.02
timeout 60 "$bench/gateway" load 20
timeout 60 "$bench/scale" 50 members
