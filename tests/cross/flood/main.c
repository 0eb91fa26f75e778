/* SPDX-License-Identifier: Apache-2.0 */
/* main.c - runs one flood beside the bystanders, and prints how they have
 * fared.
 *
 *   flood NAME BYTES [slow] [encrypted] [PLUGIN]
 *
 * The bystanders begin once the flood has queued so many bytes.  With the path
 * of flood_plugin.so, a subprocess runs the flood's near end.  The current
 * directory must have the file `cookie`. */
#include <hardtack/subprocess.h>
#include <string.h>

#include "tests/cross/flood/flood.h"

#define DURATION_MS 2000

static ht_node *start_node(const char *name, bool is_encrypted)
{
    const ht_config config = {
        .name = name,
        .hostname = "127.0.0.1",
        .port = HT_PORT_ANY,
        .cookie_file = "cookie",
        .fast_kdf = true,
        .no_shared_memory = true,
        .encryption = is_encrypted ? HT_ENCRYPT_COOKIE : HT_ENCRYPT_NONE,
        .silence_ms = PATIENCE_MS,
    };
    ht_node *node;

    MUST(ht_node_start(&config, &node));
    return node;
}

static void connect_nodes(ht_node *near, ht_node *far, bool is_slow)
{
    int port = ht_node_port(far);
    char address[32];

    (void)snprintf(address, sizeof address, "127.0.0.1:%d",
                   is_slow ? slow_line_start(port) : port);
    MUST(ht_connect_wait(near, address, NULL));
}

int main(int argc, char **argv)
{
    ht_subprocess_spec subprocess = {.name = "flood"};
    bool is_slow = false, is_encrypted = false;
    ht_node *near, *far;
    uint64_t wanted;

    MUST(argc >= 3 ? HT_OK : HT_EINVAL);
    wanted = strtoull(argv[2], NULL, 10);
    for (int i = 3; i < argc; i++) {
        is_slow |= strcmp(argv[i], "slow") == 0;
        is_encrypted |= strcmp(argv[i], "encrypted") == 0;
        subprocess.plugin = argv[i][0] == '/' ? argv[i] : subprocess.plugin;
    }
    near = start_node("near", is_encrypted);
    far = start_node("far", is_encrypted);
    connect_nodes(near, far, is_slow);
    bystanders_start(near, far);

    flood_spawn_far(far, argv[1]);
    if (subprocess.plugin != NULL) {
        subprocess.args = argv[1];
        MUST(ht_subprocess_start(near, &subprocess, NULL));
    } else {
        flood_spawn_near(near, argv[1]);
    }
    flood_begin(near, far, argv[1]);
    WAIT_FOR(queued_bytes(near) >= wanted);
    bystanders_begin(DURATION_MS);
    WAIT_FOR(bystanders_have_ended());
    bystanders_report();
    /* An orderly stop would first deliver the whole flood. */
    _exit(fflush(stdout) != 0);
}
