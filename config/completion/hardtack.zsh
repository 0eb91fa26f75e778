#compdef hardtack
# SPDX-License-Identifier: Apache-2.0
# Commands and options, as the program itself lists them in its help.
local -a command found
local word

for word in ${words[2,CURRENT-1]}; do
    [[ $word == -* ]] && break
    command+=$word
    [[ $word == (cert|entities|kv|raft|token) ]] || break
done
if [[ $words[CURRENT] == -* ]]; then
    found=(${(f)"$(hardtack $command --help 2>/dev/null | grep -oE -- '(^ +|, )--[a-z-]+' | tr -d ' ,')"})
    compadd -- $found
else
    found=(${(f)"$(hardtack $command --help 2>/dev/null | sed -n 's/^  \([a-z][a-z]*\)  *\(.*\)/\1:\2/p')"})
    if (( $#found )); then
        _describe command found
    else
        _files
    fi
fi
