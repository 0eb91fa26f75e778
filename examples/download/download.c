/* SPDX-License-Identifier: Apache-2.0 */
/* download - one node offers a file, and other nodes fetch it as a stream of
 * bytes.  If the server is restarted, a download resumes where it left off.
 *
 *   download offer 4697 cookie FILE &
 *   download fetch localhost:4697 cookie COPY */
#include <hardtack.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 60000 /* how long to wait for a silent server */

/* ---- the server --------------------------------------------------------- */

/* Streams the file to the caller, starting at the requested offset.  Waits
 * whenever the reader falls behind. */
static ht_err send_file(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_reader args = ht_reader_args(msg);
    off_t at = ht_read_i64(&args);
    ht_err err = ht_read_end(&args);
    char piece[16384];
    ssize_t len = 0;

    while (!err && (len = pread(fileno(ht_state(self)), piece, sizeof(piece),
                                at)) > 0) {
        err = ht_reply_more_wait(self, call, piece, (size_t)len);
        at += len;
    }
    if (err || len < 0)
        ht_reply_error(self, call, err ? err : HT_EFAILED, NULL);
    else
        ht_reply_ok(self, call, NULL, 0);
    return HT_OK; /* keep the actor running even if the reader has left */
}

/* Starts a pool of actors that serve the file.  A slow reader blocks the actor
 * that is sending to it, so each reader gets a sender of its own. */
static ht_err offer(ht_node *node, FILE *file)
{
    static const ht_behavior sender = {.handle = send_file};
    ht_pool_spec senders = {
        .worker = {.behavior = &sender, .arg = file, .waits = true},
        .workers = 1,
        .workers_max = 64};
    const ht_actor_spec pool = {
        .name = "download", .behavior = &ht_pool, .arg = &senders};

    return ht_spawn(node, &pool, NULL);
}

/* Serves the file until SIGTERM or SIGINT, and then kills the senders.  The
 * node would otherwise wait for the downloads, although they can be resumed. */
static ht_err serve(ht_node *node)
{
    ht_err err = ht_node_run(node);

    ht_kill(node, ht_whereis(node, "download"));
    return err;
}

/* ---- the client --------------------------------------------------------- */

/* Downloads the file from offset *at into `copy`, advancing *at as data
 * arrives.  Returns HT_ECLOSED once it reaches the end of the file. */
static ht_err fetch_rest(ht_node *node, FILE *copy, int64_t *at)
{
    const ht_dest server = {
        .name = "download", .tries = HT_INFINITE, .retry = HT_RETRY_LOST};
    ht_args args = HT_ARGS_INIT;
    ht_stream stream = {0};
    ht_reply piece;
    ht_err err;

    ht_args_i64(&args, *at);
    err = args.err ? args.err
                   : ht_stream_open(node, &server, "Send", args.data, args.len,
                                    &stream);
    ht_args_fini(&args);
    while (!err) {
        err = ht_stream_next_wait(node, stream, PATIENCE_MS, &piece);
        if (!err && fwrite(piece.data, piece.len, 1, copy) != 1)
            err = HT_EIO;
        *at += (int64_t)piece.len;
        ht_reply_fini(&piece);
    }
    ht_stream_close(node, stream);
    return err;
}

/* Downloads the whole file.  A stream is retried automatically only until its
 * first message arrives, so if it breaks after that, we request the rest
 * ourselves. */
static ht_err fetch(ht_node *node, FILE *copy)
{
    int64_t at = 0, before;
    ht_err err;

    do {
        before = at;
        err = fetch_rest(node, copy, &at);
    } while (err != HT_ECLOSED && err != HT_EIO && at > before);
    if (err == HT_ECLOSED)
        err = fflush(copy) == 0 ? HT_OK : HT_EIO;
    return err;
}

int main(int argc, char **argv)
{
    bool offers = argc == 5 && strcmp(argv[1], "offer") == 0;
    ht_config config = {.name = offers ? "offer" : NULL, .hidden = !offers};
    ht_node *node = NULL;
    FILE *file;
    ht_err err;

    if (argc != 5 || (!offers && strcmp(argv[1], "fetch") != 0)) {
        fprintf(stderr, "usage: download offer PORT COOKIE-FILE FILE\n"
                        "       download fetch HOST:PORT COOKIE-FILE COPY\n");
        return 2;
    }
    file = fopen(argv[4], offers ? "rb" : "wb");
    if (file == NULL) {
        perror(argv[4]);
        return 1;
    }
    config.port = offers ? atoi(argv[2]) : 0;
    config.cookie_file = argv[3];
    err = ht_node_start(&config, &node);
    if (!err)
        err = offers ? offer(node, file) : ht_connect_wait(node, argv[2], NULL);
    if (!err)
        err = offers ? serve(node) : fetch(node, file);
    if (err)
        fprintf(stderr, "download: %s\n", ht_explain(node, err));
    ht_node_free(node);
    fclose(file);
    return err != HT_OK;
}
