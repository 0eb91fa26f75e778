/* SPDX-License-Identifier: Apache-2.0 */
/* dedupe.c - finds, adds and evicts the replies that the key-value store keeps
 * for each client, so that a retried write is not applied twice.  See dedupe.h
 * for the limits. */
#include "addons/store/kv/state/dedupe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int compare(const struct hts_kv_client *a, const struct hts_kv_client *b)
{
    return strcmp(a->name, b->name);
}

HTI_TREE(hts_kv_client_tree, hts_kv_client, link, compare)

void hts_kv_dedupe_init(struct hts_kv_dedupe *dedupe)
{
    *dedupe = (struct hts_kv_dedupe){};
    TAILQ_INIT(&dedupe->used);
    TAILQ_INIT(&dedupe->answered);
}

/* Drops the client's oldest replies until at most `left` remain. */
static void forget_answers(struct hts_kv_dedupe *dedupe,
                           struct hts_kv_client *client,
                           size_t left)
{
    while (client->count > left) {
        struct hts_kv_remembered *answer = TAILQ_FIRST(&client->answers);

        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each leaves the list */
        if (answer->sequence > client->forgotten) {
            client->forgotten = answer->sequence;
        }
        if (--client->count == 0) {
            TAILQ_REMOVE(&dedupe->answered, client, answered);
        }
        dedupe->bytes -= HTI_KV_ANSWER_COST + answer->len;
        TAILQ_REMOVE(&client->answers, answer, link);
        free(answer);
    }
}

/* Evicts the clients that wrote least recently until at most `left` remain. */
static void forget_clients(struct hts_kv_dedupe *dedupe, size_t left)
{
    while (dedupe->count > left) {
        struct hts_kv_client *client = TAILQ_FIRST(&dedupe->used);

        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each leaves the list */
        forget_answers(dedupe, client, 0);
        RB_REMOVE(hts_kv_client_tree, &dedupe->clients, client);
        TAILQ_REMOVE(&dedupe->used, client, used);
        dedupe->count--;
        dedupe->bytes -= HTI_KV_CLIENT_COST;
        free(client);
    }
}

void hts_kv_dedupe_clear(struct hts_kv_dedupe *dedupe)
{
    forget_clients(dedupe, 0);
}

static struct hts_kv_client *find_client(const struct hts_kv_dedupe *dedupe,
                                         const char *name)
{
    struct hts_kv_client *at = RB_ROOT(&dedupe->clients);
    int order;

    while (at != NULL && (order = strcmp(name, at->name)) != 0) {
        at = order < 0 ? RB_LEFT(at, link) : RB_RIGHT(at, link);
    }
    return at;
}

enum hts_kv_seen hts_kv_dedupe_find(const struct hts_kv_dedupe *dedupe,
                                    const char *client,
                                    uint64_t sequence,
                                    ht_bytes *ret_answer)
{
    const struct hts_kv_client *known = find_client(dedupe, client);
    const struct hts_kv_remembered *answer;

    if (known == NULL) {
        return HTI_KV_NEW;
    }
    TAILQ_FOREACH_REVERSE(answer, &known->answers, hts_kv_remembers, link)
    {
        if (answer->sequence == sequence) {
            *ret_answer = (ht_bytes){answer->answer, answer->len};
            return HTI_KV_AGAIN;
        }
    }
    return sequence <= known->forgotten ? HTI_KV_FORGOTTEN : HTI_KV_NEW;
}

static void move_to_end(struct hts_kv_dedupe *dedupe,
                        struct hts_kv_client *client)
{
    TAILQ_REMOVE(&dedupe->used, client, used);
    TAILQ_INSERT_TAIL(&dedupe->used, client, used);
    if (client->count > 0) {
        TAILQ_REMOVE(&dedupe->answered, client, answered);
        TAILQ_INSERT_TAIL(&dedupe->answered, client, answered);
    }
}

struct hts_kv_client *hts_kv_dedupe_client(struct hts_kv_dedupe *dedupe,
                                           const char *name)
{
    struct hts_kv_client *client = find_client(dedupe, name);

    if (client != NULL) {
        move_to_end(dedupe, client);
        return client;
    }
    client = calloc(1, sizeof(*client));
    if (client == NULL) {
        return NULL;
    }
    TAILQ_INIT(&client->answers);
    (void)snprintf(client->name, sizeof(client->name), "%s", name);
    RB_INSERT(hts_kv_client_tree, &dedupe->clients, client);
    TAILQ_INSERT_TAIL(&dedupe->used, client, used);
    dedupe->count++;
    dedupe->bytes += HTI_KV_CLIENT_COST;
    return client;
}

/* Enforces the limit on the total size of stored replies, by dropping those of
 * the clients that wrote least recently.  We remember that these replies
 * existed, so a retry of such a request gets an error instead of being applied
 * twice. */
static void limit_answers(struct hts_kv_dedupe *dedupe)
{
    while (dedupe->bytes > HTI_KV_ANSWERS_BYTES_MAX &&
           TAILQ_NEXT(TAILQ_FIRST(&dedupe->answered), answered) != NULL) {
        forget_answers(dedupe, TAILQ_FIRST(&dedupe->answered), 0);
    }
}

ht_err hts_kv_dedupe_add(struct hts_kv_dedupe *dedupe,
                         const char *name,
                         uint64_t sequence,
                         bool settled,
                         ht_bytes answer)
{
    struct hts_kv_remembered *entry = malloc(sizeof(*entry) + answer.len);
    struct hts_kv_client *client;

    if (entry == NULL) {
        return HT_ENOMEM;
    }
    client = hts_kv_dedupe_client(dedupe, name);
    if (client == NULL) {
        free(entry);
        return HT_ENOMEM;
    }
    if (settled) {
        /* Drop the earlier replies, and make sure that an earlier request is
         * refused if it arrives late. */
        forget_answers(dedupe, client, 0);
        if (sequence > 0 && client->forgotten < sequence - 1) {
            client->forgotten = sequence - 1;
        }
    }
    entry->sequence = sequence;
    entry->len = answer.len;
    memcpy(entry->answer, answer.data, answer.len);
    TAILQ_INSERT_TAIL(&client->answers, entry, link);
    if (client->count++ == 0) {
        TAILQ_INSERT_TAIL(&dedupe->answered, client, answered);
    }
    dedupe->bytes += HTI_KV_ANSWER_COST + answer.len;
    forget_answers(dedupe, client, HTI_KV_WINDOW_MAX);
    forget_clients(dedupe, HTI_KV_CLIENTS_MAX);
    limit_answers(dedupe);
    return HT_OK;
}
