/* SPDX-License-Identifier: Apache-2.0 */
/* commands.c - lists all commands, in the order in which the help shows
 * them. */
#include "cli/shell/cli.h"

const struct command *const cli_commands[] = {
    start_commands,
    cookie_commands,
    cert_commands,
    token_commands,
    look_commands,
    actors_commands,
    inspect_commands,
    tap_commands,
    why_commands,
    top_commands,
    message_commands,
    kind_commands,
    kv_commands,
    backup_commands,
    raft_commands,
    entities_commands,
    jobs_commands,
    subprocess_commands,
    NULL,
};
