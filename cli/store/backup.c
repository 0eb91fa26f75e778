/* SPDX-License-Identifier: Apache-2.0 */
/* backup.c - implements `hardtack backup`.  We first do an ordinary read to
 * learn the store's current revision.  Any member that has reached that
 * revision has every acknowledged write, so we then copy the state of one such
 * member. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "addons/store/kv/member/backup.h"
#include "addons/store/kv/request/client.h"
#include "base/os/clock.h"
#include "cli/shell/out.h"
#include "cli/shell/pb_json.h"
#include "cli/store/backup_file.h"
#include "cli/store/kv.h"
#include "cli/store/replay.h"

#define RETRY_MS 50
/* The number of attempts for which we wait for the connected node's own store
 * member to catch up.  After that, every other attempt goes to a different
 * member. */
#define OWN_ATTEMPTS 20u

static struct backup {
    struct kv kv;
    const char *directory;
} given;

static int read_revision(struct kv *kv, uint64_t *ret_revision)
{
    GetRequest request = HARDTACK__KV__GET_REQUEST__INIT;
    ProtobufCMessage *reply = NULL;
    int code;

    request.key = (char *)"hardtack/backup"; /* need not exist */
    code = kv_call(kv, "Get", &request.base, false, &reply);
    if (code == EXIT_OK) {
        *ret_revision = ((const Hardtack__Kv__GetReply *)reply)->revision;
    }
    protobuf_c_message_free_unpacked(reply, NULL);
    return code;
}

/* Requests one piece of the backup from the store's front (its local proxy) on
 * the connected node. */
static ht_err request_piece(struct kv *kv,
                            const BackupRequest *request,
                            BackupPiece **ret_piece,
                            char reason[CLIENT_REASON_MAX])
{
    char front[80];
    const struct client_method to = {
        front, &hardtack__kvlog__backups__descriptor, HTI_KV_BACKUP};
    ProtobufCMessage *reply = NULL;
    ht_err err;

    hts_kv_front_name(kv->store != NULL ? kv->store : HTI_KV_STORE, front);
    err = client_call(&kv->cli.client, &to, &request->base,
                      kv->cli.client.timeout_ms, &reply, reason);
    *ret_piece = (BackupPiece *)reply;
    return err;
}

/* Prints the error from a failed backup request, and returns an exit code. */
static int fail(const struct kv *kv, ht_err err, const char *reason)
{
    return cli_fail("backup through %s: %s", kv->cli.client.peer,
                    reason[0] != '\0' ? reason : ht_strerror(err));
}

/* Starts a backup on a member that is up to date, and returns the first piece
 * in *ret_first.  The connected node passes our requests to the store's members
 * round-robin, so we keep trying if one of them denies permission. */
static int start_backup(struct kv *kv, BackupPiece **ret_first)
{
    const struct timespec again = {0, RETRY_MS * 1000000L};
    BackupRequest request = HARDTACK__KVLOG__BACKUP_REQUEST__INIT;
    int code = read_revision(kv, &request.revision);
    uint64_t end = hti_monotonic_ms() + kv->cli.client.timeout_ms;
    char reason[CLIENT_REASON_MAX];

    for (unsigned i = 0, refusals = 0; code == EXIT_OK; i++) {
        ht_err err = request_piece(kv, &request, ret_first, reason);

        if (err == HT_OK) {
            break;
        }
        refusals = err == HT_EOVERLOAD ? 0 : refusals + 1;
        if (refusals == HT_RAFT_MEMBERS_MAX || hti_monotonic_ms() >= end) {
            code = fail(kv, err, reason);
        } else if (refusals == 0) {
            (void)nanosleep(&again, NULL);
        }
        request.elsewhere = i >= OWN_ATTEMPTS && i % 2 == 0;
    }
    return code;
}

/* Writes the first piece to the backup file, and then fetches and writes the
 * remaining pieces from the same member. */
static int copy(struct kv *kv, const BackupPiece *first)
{
    BackupRequest request = HARDTACK__KVLOG__BACKUP_REQUEST__INIT;
    int code = backup_file_write(first->data.data, first->data.len);
    char reason[CLIENT_REASON_MAX];

    request.ticket = first->ticket;
    request.member = first->member;
    for (size_t len = first->data.len; code == EXIT_OK && len > 0;) {
        BackupPiece *piece;
        ht_err err;

        request.offset += len;
        err = request_piece(kv, &request, &piece, reason);
        if (err != HT_OK) {
            return fail(kv, err, reason);
        }
        code = backup_file_write(piece->data.data, piece->data.len);
        len = piece->data.len;
        hardtack__kvlog__backup_piece__free_unpacked(piece, NULL);
    }
    return code;
}

/* Completes the backup file, and prints a summary.  `source` says where the
 * data came from, and `source_json` gives the same information as a JSON
 * object. Takes ownership of `source_json`. */
static int finish(const struct cli *cli,
                  uint64_t revision,
                  uint64_t keys,
                  const char *source,
                  json_t *source_json)
{
    uint64_t bytes = 0;
    int code = backup_file_finish(&bytes);

    if (code == EXIT_OK && cli->client.json) {
        return pb_json_print(
            json_pack("{s:o, s:I, s:I, s:o}", "revision",
                      pb_json_unsigned(revision), "keys", (json_int_t)keys,
                      "bytes", (json_int_t)bytes, "source", source_json));
    }
    if (code == EXIT_OK) {
        say("%s is written: %" PRIu64 " keys at revision %" PRIu64 ", %" PRIu64
            " bytes, from %s\n",
            cli->arguments[0], keys, revision, bytes, source);
    }
    json_decref(source_json);
    return code;
}

static int from_node(struct kv *kv)
{
    BackupPiece *first = NULL;
    int code = client_open(&kv->cli.client);

    code = code == EXIT_OK ? start_backup(kv, &first) : code;
    code = code == EXIT_OK ? backup_file_begin(first->group) : code;
    code = code == EXIT_OK ? copy(kv, first) : code;
    if (code == EXIT_OK) {
        code = finish(&kv->cli, first->revision, first->keys, first->member,
                      json_pack("{s:s}", "member", first->member));
    }
    hardtack__kvlog__backup_piece__free_unpacked(first, NULL);
    client_close(&kv->cli.client);
    return code;
}

static int write_state(struct hts_kv *state)
{
    static uint8_t block[256 << 10];
    struct hts_kv_cursor *cursor;
    int code;

    if (hts_kv_snapshot_open(state, &cursor) != HT_OK) {
        return cli_fail("out of memory");
    }
    code = backup_file_begin(state->group);
    for (size_t len = 1; code == EXIT_OK && len > 0;) {
        code = hts_kv_snapshot_read(state, cursor, block, sizeof(block),
                                    &len) == HT_OK
                   ? backup_file_write(block, len)
                   : cli_fail("out of memory");
    }
    hts_kv_snapshot_close(state, cursor);
    return code;
}

/* Implements --directory: builds the backup from a stopped member's files.  If
 * the log is damaged, the backup is still written, but the command fails. */
static int from_directory(const struct backup *backup)
{
    struct replayed log;
    int code = replay_directory(backup->directory, &log);
    char source[96];

    code = code == EXIT_OK ? write_state(log.kv) : code;
    if (code == EXIT_OK) {
        (void)snprintf(source, sizeof(source),
                       "a log that ends in term %" PRIu64 " at index %" PRIu64,
                       log.term, log.index);
        code =
            finish(&backup->kv.cli, log.kv->revision, log.kv->map.count, source,
                   json_pack("{s:I, s:I}", "term", (json_int_t)log.term,
                             "index", (json_int_t)log.index));
    }
    if (code == EXIT_OK && log.damage[0] != '\0') {
        code = cli_fail("backup: %s: %s; the backup has only the writes up to "
                        "revision %" PRIu64 ", and later ones may be missing "
                        "although they were answered",
                        backup->directory, log.damage, log.kv->revision);
    }
    hts_kv_free(log.kv);
    return code;
}

static int run(void *in)
{
    struct backup *backup = in;
    int code = backup_file_open(backup->kv.cli.arguments[0]);

    if (code == EXIT_OK) {
        code = backup->directory != NULL ? from_directory(backup)
                                         : from_node(&backup->kv);
    }
    backup_file_close();
    return code;
}

static int check(void *in)
{
    const char *path = ((const struct cli *)in)->arguments[0];

    return path[0] == '\0' || strcmp(path, "-") == 0
               ? cli_usage("backup: FILE must be the name of a new file")
               : EXIT_OK;
}

static const ht_setting options[] = {
    {.name = "directory",
     CLI_OPTION(TEXT, backup, directory),
     .value = "DIRECTORY",
     .help =
         "Read the snapshot and the whole log of a stopped member from this "
         "directory, instead of asking a node.  Use this if the store has lost "
         "its majority.  If the log is damaged, the backup includes only the "
         "part before the damage, and the exit status is 1."},
    KV_STORE_OPTION,
    {.name = NULL}};

const struct command backup_commands[] = {
    {.name = "backup",
     .help = "Back up the store to a new file, through any node.  The backup "
             "is a point-in-time copy, and includes every write that was "
             "acknowledged before the command started.  The file appears only "
             "once it is complete, and has mode 0600.  To restore the backup, "
             "use `hardtack raft restore`."
             "\vYou need administrator rights on the node that you ask.  If "
             "that node is not a member of the store, it fetches the backup "
             "from a member, so it needs administrator rights on that member.",
     .run = run,
     .check = check,
     .in = &given,
     .opens = true,
     .options = options,
     .timeout_ms = 30000,
     .arguments = "FILE",
     .least = 1,
     .most = 1},
    {.name = NULL}};
