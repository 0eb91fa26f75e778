# SPDX-License-Identifier: Apache-2.0
# Commands and options, as the program itself lists them in its help.
function __hardtack_help
    set -l command
    for word in (commandline -opc)[2..]
        string match -q -- '-*' $word; and break
        set -a command $word
        contains $word cert entities kv raft token; or break
    end
    hardtack $command --help 2>/dev/null
end
complete -c hardtack -n 'string match -q -- "-*" (commandline -ct)' -f \
    -a "(__hardtack_help | string match -r -a -- '(?:^ +|, )--[a-z-]+' | string trim -c ' ,')"
complete -c hardtack -n 'not string match -q -- "-*" (commandline -ct)' \
    -a "(__hardtack_help | string replace -r -f '^  ([a-z]+) +(.*)' '\$1\t\$2')"
