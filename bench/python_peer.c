/* SPDX-License-Identifier: Apache-2.0 */
/* python_peer.c - the side in C of bench/run-python.
 *
 *   python_peer ADDRESS COOKIE-FILE call MILLISECONDS
 *       calls Add of the calculator from a thread, one call at a time, and
 *       prints the median time in microseconds
 *   python_peer ADDRESS COOKIE-FILE flood COUNT
 *       casts Slow to the actor "adder" as fast as that accepts them */
#include <hardtack.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define CALLS_MAX  (1 << 20)
#define CAST_BYTES 100

static double now_us(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static int compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) -
           (*(const double *)a < *(const double *)b);
}

static ht_err call(ht_node *node, long ms)
{
    /* This is the argument block of Operands{a: 1, b: 2}. */
    static const char add[] = "\0\0\0\0\0\0\0\x13\x12"
                              "\x09\0\0\0\0\0\0\xf0\x3f\x11\0\0\0\0\0\0\0\x40";
    static double times[CALLS_MAX];
    double end = now_us() + (double)ms * 1e3;
    ht_err err = HT_OK;
    size_t count = 0;

    while (err == HT_OK && count < CALLS_MAX && now_us() < end) {
        double began = now_us();
        ht_reply reply;

        err = ht_ask_wait(node, &(ht_dest){.name = "calculator"}, "Add", add,
                          sizeof(add) - 1, &reply);
        ht_reply_fini(&reply);
        times[count++] = now_us() - began;
    }
    qsort(times, count, sizeof(*times), compare);
    printf("%f\n", times[count / 2]);
    return err;
}

static ht_err flood(ht_node *node, long count)
{
    /* This is the argument block of a message whose field 1 has 100 bytes. */
    const unsigned char slow[11 + CAST_BYTES] = {
        [7] = CAST_BYTES + 3, CAST_BYTES + 2, 0x0a, CAST_BYTES};
    ht_ref adder = ht_find(node, "adder");
    ht_err err = HT_OK;

    while (count > 0 && (err == HT_OK || err == HT_EBUSY)) {
        err = ht_cast(node, adder, "Slow", slow, sizeof(slow));
        if (err == HT_EBUSY) {
            (void)usleep(1000);
        }
        count -= err == HT_OK;
    }
    return err == HT_OK ? ht_node_drain(node, 60000) : err;
}

int main(int argc, char **argv)
{
    ht_config config = {.hidden = true, .threads = 1, .spin_us = HT_INFINITE};
    ht_node *node = NULL;
    char name[32];
    ht_err err;

    if (argc != 5) {
        fputs("usage: python_peer ADDRESS COOKIE-FILE call|flood NUMBER\n",
              stderr);
        return 2;
    }
    (void)snprintf(name, sizeof(name), "c%d", (int)getpid());
    config.name = name;
    config.cookie_file = argv[2];
    err = ht_node_start(&config, &node);
    if (err == HT_OK) {
        err = ht_connect_wait(node, argv[1], NULL);
    }
    if (err == HT_OK) {
        err = (strcmp(argv[3], "call") == 0 ? call : flood)(
            node, strtol(argv[4], NULL, 10));
    }
    if (err != HT_OK) {
        fprintf(stderr, "python_peer: %s\n", ht_strerror(err));
    }
    ht_node_free(node);
    return err != HT_OK;
}
