/* SPDX-License-Identifier: Apache-2.0 */
/* packed.c - packs, unpacks and compares an entity's state (packed.h). */
#include "addons/entity/instance/packed.h"

#include <stdlib.h>
#include <string.h>

#include "addons/entity/instance/borrowed.h"
#include "addons/entity/instance/mistakes.h"
#include "addons/entity/schema/stamp.h"
#include "proto/arena.h"
#include "proto/unpack.h"
#include "typed/codec/encode.h"

static void swap_bytes(void *a, void *b, size_t len)
{
    for (uint8_t *x = a, *y = b; len-- > 0; x++, y++) {
        uint8_t byte = *x;

        *x = *y;
        *y = byte;
    }
}

/* The state keeps its address, in case the program has saved that. */
bool hte_instance_set_state(ht_actor *self,
                            struct instance *instance,
                            ProtobufCBinaryData packed)
{
    const ProtobufCMessageDescriptor *type = instance->descriptor;
    /* The init function may leave part of a oneof unset (proto/unpack.h). */
    ProtobufCMessage *state =
        packed.len > 0
            ? hti_pb_unpack_zeroed(type, NULL, packed.len, packed.data)
            : calloc(1, type->sizeof_message);

    if (state == NULL) {
        return false;
    }
    if (packed.len == 0) {
        hti_message_init(type, state);
    }
    hte_check_pointers(self, instance, (struct hte_lent){});
    if (instance->state == NULL) {
        instance->state = state;
    } else {
        swap_bytes(instance->state, state, type->sizeof_message);
        protobuf_c_message_free_unpacked(state, NULL);
    }
    /* This gives the new state's empty strings their own blocks. */
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): protobuf-c has freed it */
    hte_check_pointers(self, instance, (struct hte_lent){});
    instance->is_checked = false;
    instance->skips_text_check = !hte_has_valid_text(type, hte_bytes(packed));
    return true;
}

/* Returns a copy of a packed state that ends with its version stamp, or NULL if
 * out of memory. */
static struct hte_letter *stamp_state(const struct instance *instance,
                                      ProtobufCBinaryData plain)
{
    uint8_t stamp[HTE_STAMP_BYTES_MAX];
    size_t more = hte_stamp_write(stamp, plain.len, instance->version);
    struct hte_letter *letter =
        hte_letter_new(HTE_STATE, 0, "", (ht_bytes){NULL, plain.len + more});

    if (letter != NULL) {
        memcpy(letter->data.data, plain.data, plain.len);
        memcpy(letter->data.data + plain.len, stamp, more);
    }
    return letter;
}

void hte_instance_queue_state(struct instance *instance)
{
    struct hte_letter *plain = hte_letter_pack(HTE_STATE, instance->state);
    struct hte_letter *letter = plain;

    if (plain == NULL) {
        hte_instance_abandon(
            instance, HT_EFAILED,
            hti_bytes_of("the state cannot be encoded: an optional field lacks "
                         "its _case or has_, or memory has run out"));
        return;
    }
    if (!instance->skips_text_check &&
        !hte_has_valid_text(instance->descriptor, hte_bytes(plain->data))) {
        hte_instance_abandon(
            instance, HT_EFAILED,
            hti_bytes_of("a string in the state is not UTF-8; cut text "
                         "only between characters, and copy a request's "
                         "strings with ht_message_set()"));
    }
    if (instance->saved != NULL) {
        letter = stamp_state(instance, plain->data);
        ht_letter_free(instance->saved);
        instance->saved = plain;
    } else if (instance->version != 0) {
        letter = stamp_state(instance, plain->data);
        ht_letter_free(plain);
    }
    if (letter != NULL) {
        letter->number = instance->forgotten;
        instance->state_bytes = letter->data.len;
    }
    hte_instance_queue(instance, &instance->changes, letter);
}

void hte_instance_check_size(struct instance *instance)
{
    if (instance->state_bytes + instance->posts_bytes + instance->rows_bytes >
        HTE_BODY_MAX) {
        hte_instance_abandon(
            instance, HT_ETOOBIG,
            hti_bytes_of(instance->rows_bytes > 0
                             ? HTE_ROWS_TOO_BIG_TEXT
                             : "state and posts have more than 768 KiB"));
    }
}

bool hte_instance_differs(const struct instance *instance)
{
    return !hti_codec_encodes_as(instance->state,
                                 hte_bytes(instance->saved->data));
}

void hte_instance_compare(ht_actor *self, struct instance *instance)
{
    if (instance->changed || instance->saved == NULL) {
        return;
    }
    if (hte_instance_differs(instance)) {
        hte_warn_of_undeclared(self, instance->name);
        hte_instance_mark_changed(instance);
    } else {
        instance->is_checked = true;
    }
}
