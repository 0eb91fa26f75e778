/* SPDX-License-Identifier: Apache-2.0 */
/* pause.c - implements `hardtack entities pause` and `resume`. */
#include "base/os/clock.h"
#include "cli/data/data.h"

const ht_setting data_resume_options[] = {
    {.name = "force",
     CLI_OPTION(BOOL, data_given, force),
     .help = "Resume even if the type's data has not been fully imported.  "
             "Normally, the command fails if a raw import is unfinished, or if "
             "you have switched the type to a different storage without "
             "importing a complete export into it.  With this option, any "
             "entities that have not been imported lose their data."},
    {.name = NULL}};

/* Polls until the node reports the entity type as paused or resumed, according
 * to `paused`, and no shard has writes from before the pause that could still
 * take effect.  The timeout restarts whenever the number of such shards
 * falls. */
static int wait_for(struct cli *cli, bool paused)
{
    const char *type = cli->arguments[0];
    uint64_t until_ms = hti_monotonic_ms() + cli->client.timeout_ms;
    uint32_t least = UINT32_MAX;
    Hardtack__Entity__PauseReply is;
    int code;

    while ((code = data_ask_pause(&cli->client, type, DATA_PAUSING(ASK),
                                  &is)) == EXIT_OK &&
           ((is.paused != 0) != paused || is.unsettled > 0) &&
           hti_monotonic_ms() < until_ms) {
        if (is.paused && is.unsettled < least) {
            least = is.unsettled;
            until_ms = hti_monotonic_ms() + cli->client.timeout_ms;
        }
        data_progress(is.unsettled, "shards may still write");
        data_wait();
    }
    data_progress_end();
    if (code == EXIT_OK && (is.paused != 0) != paused) {
        return cli_fail("somebody else has %s %s meanwhile",
                        paused ? "resumed" : "paused", type);
    }
    if (code == EXIT_OK && is.unsettled > 0) {
        return cli_fail("%s is paused, but %u of its shards have no owner that "
                        "has finished its writes; repeat this command when its "
                        "hosts are ready, or resume it",
                        type, is.unsettled);
    }
    return code;
}

int data_pause(void *given)
{
    struct cli *cli = given;
    Hardtack__Entity__PauseReply is;
    int code = data_ask_pause(&cli->client, cli->arguments[0],
                              DATA_PAUSING(PAUSE), &is);

    return code == EXIT_OK ? wait_for(cli, true) : code;
}

int data_resume(void *given)
{
    struct data_given *in = given;
    Hardtack__Entity__PauseReply is;
    int code = data_ask_pause(
        &in->cli.client, in->cli.arguments[0],
        in->force ? DATA_PAUSING(RESUME_ANYWAY) : DATA_PAUSING(RESUME), &is);

    code = code == EXIT_OK ? wait_for(&in->cli, false) : code;
    if (code == EXIT_OK) {
        data_warn_of_move(&in->cli.client, in->cli.arguments[0],
                          "the records of its forgotten entities stay");
    }
    return code;
}
