/* SPDX-License-Identifier: Apache-2.0 */
/* test_codec_threads.c - the rows of age.h for the free lists of decoded
 * messages.  The counting malloc() of this folder would turn the lists off, so
 * the rows force them on. */
#include <hardtack/client.pb-c.h>
#include <pthread.h>

#include "base/data/free_lists.h"
#include "tests/age/age.h"
#include "typed/codec/decode.h"

/* The handler leaves a string of its own in the message, so the lists get one
 * more block than they have given. */
static void *handle_a_message(void *name)
{
    Hardtack__Client__Delivery *message;

    hti_free_lists_force();
    message = (Hardtack__Client__Delivery *)hti_codec_decode(
        &hardtack__client__delivery__descriptor, (ht_bytes){NULL, 0}, 1000);
    message->method = calloc(1, 200);
    strcpy(message->method, name);
    hti_codec_release(&message->base);
    return NULL;
}

ROW(test_decoded_messages, .count = 500, .cluster = {.nodes = 1})
{
    (void)handle_a_message((char *)name);
}

ROW(test_threads_that_have_decoded, .count = 200, .cluster = {.nodes = 1})
{
    pthread_t thread;

    CHECK(pthread_create(&thread, NULL, handle_a_message, (char *)name) == 0);
    CHECK(pthread_join(thread, NULL) == 0);
}

CHECK_MAIN(NULL, NULL)
