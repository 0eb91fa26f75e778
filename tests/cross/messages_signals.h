/* SPDX-License-Identifier: Apache-2.0 */
/* messages_signals.h - sends one signal of any kind to any form of address.  A
 * new kind is one function and one row in messages_signals.c. */
#ifndef TESTS_CROSS_MESSAGES_SIGNALS_H
#define TESTS_CROSS_MESSAGES_SIGNALS_H

#include "tests/cross/messages.h"

/* The ways in which the sender knows the receiver. */
struct addresses {
    ht_ref ref;
    char node[128];
    struct name name, one, all;
};

struct signal {
    ht_node *node;
    ht_actor *self; /* NULL in a plain thread */
    const Messages__Step *step;
    uint32_t number;
    ht_call held;     /* the open call that the signal answers or forwards */
    ht_stream stream; /* set if the signal has opened a stream */
    ht_ref child;     /* set when the signal's spawn has been answered */
    /* This gets the end of a call, with the signal as its argument. */
    ht_reply_fn on_end;
};

/* Returns HT_OK if the signal was accepted. */
ht_err signal_send(struct signal *signal, const struct addresses *receiver);
/* Encodes a Note that has `size` bytes of filling. */
void note_put(ht_args *args, uint32_t number, uint32_t size, bool quit);

#endif /* TESTS_CROSS_MESSAGES_SIGNALS_H */
