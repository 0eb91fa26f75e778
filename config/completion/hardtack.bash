# SPDX-License-Identifier: Apache-2.0
# Commands and options, as the program itself lists them in its help.
_hardtack()
{
    local command=() word current=${COMP_WORDS[COMP_CWORD]}

    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        case $word in -*) break ;; esac
        command+=("$word")
        case $word in cert | entities | kv | raft | token) ;; *) break ;; esac
    done
    case $current in
    -*) word=$(hardtack "${command[@]}" --help 2>/dev/null | grep -oE -- '(^ +|, )--[a-z-]+' | tr -d ' ,') ;;
    *) word=$(hardtack "${command[@]}" --help 2>/dev/null | sed -n 's/^  \([a-z][a-z]*\)  *.*/\1/p') ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$word" -- "$current")
}
complete -o default -F _hardtack hardtack
