#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The libraries and the program are hardened by default, and the options give way
# to the caller's.  The second half compiles one file with several settings.
set -eu
root=$(cd "$(dirname "$(readlink -f "$0")")/../.." && pwd)
build=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset MAKEFLAGS MFLAGS CC CXX CFLAGS CPPFLAGS LDFLAGS SAN WERROR BUILD CROSS AS_BUILT

fail() {
    echo "$*"
    exit 1
}
# shows FILE OPTION PATTERN: whether readelf prints the pattern.
shows() { readelf -W "$2" "$1" | grep -q -e "$3"; }

for file in "$build/bin/hardtack" "$build"/libhardtack*.so; do
    shows "$file" -l GNU_RELRO || fail "$file has no RELRO"
    shows "$file" -d BIND_NOW || fail "$file is not bound at the start"
    shows "$file" -l 'GNU_STACK.* RW ' || fail "$file has an executable stack"
    shows "$file" --dyn-syms __stack_chk_fail || fail "$file has no stack protector"
done
shows "$build/bin/hardtack" -d 'Flags:.* PIE' || fail "the program is not position-independent"

object=$work/base/report/traceparent.o
# compiles_as WORDS SETTING...: the words name the protections that the object must have, and it may have no others.
compiles_as() {
    expected=$1 found=""
    shift
    make -s -C "$root" BUILD="$work" PB_ALL= WERROR=1 "$@" "$object" || fail "the file does not compile with: $*"
    ! shows "$object" -s __stack_chk_fail || found="$found canary"
    ! shows "$object" -s __snprintf_chk || found="$found fortified"
    [ "${found# }" = "$expected" ] || fail "the object is '${found# }', and not '$expected', with: $*"
}

compiles_as "canary fortified"
shows "$object" --debug-dump=info -fstack-clash-protection || fail "large frames are not probed"
compiles_as "canary fortified" CC=clang-22
compiles_as canary CFLAGS=-O0
compiles_as canary SAN=-fsanitize=address
compiles_as "canary fortified" CPPFLAGS=-D_FORTIFY_SOURCE=3 CFLAGS="-O2 -fstack-protector-strong -fstack-clash-protection"
compiles_as "canary fortified" CFLAGS="-O2 -Wp,-D_FORTIFY_SOURCE=3"
compiles_as "" CFLAGS="-O2 -fno-stack-protector -fno-stack-clash-protection -U_FORTIFY_SOURCE"

# On arm64, a shadow stack would make stack.c use the C library's slow switch, which musl lacks.
arm64="clang-22 --target=aarch64-linux-gnu"
switch_has() {
    options=$(make -n -C "$root" BUILD="$work" PB_ALL= CC="$arm64" CFLAGS="$2" "$work/base/os/stack.o" |
        grep -e '-c base/os/stack.c' | grep -o -e '-mbranch-protection=[^ ]*')
    # shellcheck disable=SC2086
    features=$($arm64 $options -dM -E -xc /dev/null | sed -n 's/.*FEATURE_\(BTI\|GCS\|PAC\)_DEFAULT.*/\1/p' | xargs)
    [ "$features" = "$1" ] || fail "the switch of stacks has '$features' on arm64, with $2"
}
switch_has "BTI PAC" -O2
switch_has "BTI PAC" -mbranch-protection=standard
switch_has "BTI PAC" -mbranch-protection=pac-ret+bti+gcs
switch_has "BTI PAC" "-mbranch-protection=none -mbranch-protection=standard"
switch_has BTI -mbranch-protection=bti
switch_has "" -mbranch-protection=none
