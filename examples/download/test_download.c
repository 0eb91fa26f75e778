/* SPDX-License-Identifier: Apache-2.0 */
/* test_download - checks that a download is correct even if the connection is
 * cut and the server is restarted along the way.  See docs/testing.md. */
#include <hardtack/test.h>

#define main download_main
int main(int argc, char **argv);
#include "download.c" /* NOLINT(bugprone-suspicious-include) */
#undef main

enum { SERVER, CLIENT };

static uint32_t content[500000];

struct copy {
    ht_sim *sim;
    size_t len;
    unsigned pieces;
};

static void disturb(ht_sim *sim, unsigned pieces)
{
    void (*const ends[])(ht_sim *, unsigned) = {ht_sim_kill, ht_sim_power_off,
                                                ht_sim_stop};

    if (pieces % 10 == 0)
        ht_sim_cut(sim, SERVER, CLIENT);
    if (pieces % 35 == 0) {
        ends[ht_sim_random(sim, 3)](sim, SERVER);
        ht_sim_run(sim, ht_sim_random(sim, 3000));
        HT_SIM_OK(sim, ht_sim_start(sim, SERVER));
    }
}

/* Checks each downloaded chunk against the original, and injects faults along
 * the way.  This is the write function of the test's output FILE. */
static ssize_t compare(void *arg, const char *data, size_t len)
{
    struct copy *c = arg;

    HT_SIM_CHECK(c->sim, c->len + len <= sizeof(content));
    HT_SIM_CHECK(c->sim, memcmp(data, (char *)content + c->len, len) == 0);
    c->len += len;
    disturb(c->sim, ++c->pieces);
    return (ssize_t)len;
}

static void test(ht_sim *sim, void *arg)
{
    struct copy c = {.sim = sim};
    FILE *copy =
        fopencookie(&c, "w", (cookie_io_functions_t){.write = compare});

    (void)arg;
    setvbuf(copy, NULL, _IONBF, 0);
    HT_SIM_OK(sim, fetch(ht_sim_node(sim, CLIENT), copy));
    fclose(copy);
    HT_SIM_CHECK(sim, c.len == sizeof(content));
}

static ht_err start(ht_node *node, void *file)
{
    return ht_sim_number(node) == SERVER ? offer(node, file) : HT_OK;
}

int main(void)
{
    FILE *file = tmpfile();

    for (uint32_t i = 0; i < sizeof(content) / sizeof(content[0]); i++)
        content[i] = i;
    if (file == NULL || write(fileno(file), content, sizeof(content)) < 0)
        return 1;
    ht_sim_test(&(ht_sim_config){.nodes = 2, .start = start, .arg = file}, 4,
                test);
    return fclose(file);
}
