/* SPDX-License-Identifier: Apache-2.0 */
/* mistakes.c - validates the strings in a state, and logs the warnings declared
 * in mistakes.h. */
#include "addons/entity/instance/mistakes.h"

#include <hardtack/layer.h>
#include <string.h>

#include "addons/entity/base/place.h"
#include "base/text/utf8.h"
#include "proto/pb.h"
#include "proto/validate.h"

static const char *type_of(const char *name, char type[HTE_TYPE_MAX + 1])
{
    (void)hti_utf8_copy(type, HTE_TYPE_MAX + 1, name, hte_type_len(name));
    return type;
}

/* Returns a pointer to the first non-ASCII byte, or `end` if there is none. */
static const uint8_t *skip_ascii(const uint8_t *p, const uint8_t *end)
{
    uint64_t words[4];

    for (; (size_t)(end - p) >= sizeof(words); p += sizeof(words)) {
        memcpy(words, p, sizeof(words));
        if (((words[0] | words[1] | words[2] | words[3]) &
             UINT64_C(0x8080808080808080)) != 0) {
            break;
        }
    }
    while (p != end && *p < 0x80) {
        p++;
    }
    return p;
}

/* Returns whether the strings in a serialized state are valid.  This runs on
 * every write, so to save time, full validation starts only at the first
 * string, message or bytes field that is not pure ASCII. */
static bool has_valid_text(const ProtobufCMessageDescriptor *descriptor,
                           ht_bytes packed)
{
    struct hti_pb_in in = hti_pb_open(packed);
    const uint8_t *suspect, *field;
    uint32_t key;

    while ((suspect = skip_ascii(in.p, in.end)) != in.end) {
        do {
            field = in.p;
            if (!hti_pb_key(&in, &key) || !hti_pb_skip(&in, key, 0)) {
                return false;
            }
        } while (in.p <= suspect);
        if ((key & 7) == HTI_PB_LEN) {
            return hti_pb_validate(descriptor,
                                   (ht_bytes){field, (size_t)(in.end - field)},
                                   0, NULL);
        }
    }
    return true;
}

void hte_warn_if_unreadable(ht_actor *self,
                            const char *name,
                            const ProtobufCMessageDescriptor *descriptor,
                            ht_bytes packed)
{
    char type[HTE_TYPE_MAX + 1], why[HTI_PB_FAULT_SIZE];

    if (!has_valid_text(descriptor, packed) &&
        hti_pb_diagnose(descriptor, packed, why) != HTI_PB_SOUND) {
        ht_log_mistake_once(
            ht_actor_node(self), type_of(name, type),
            "%s stores a state that callers and exports cannot read: %s; cut "
            "text only between characters, and keep other data as bytes; copy "
            "a request's strings with strdup()",
            name, why);
    }
}

void hte_warn_of_unstored(ht_actor *self, const char *name)
{
    char type[HTE_TYPE_MAX + 1];

    ht_log_mistake_once(
        ht_actor_node(self), type_of(name, type),
        "%s loses a change of its state; call ht_entity_change() in each "
        "callback that changes it, and do not keep the pointer; copy a "
        "request's strings with strdup()",
        name);
}

void hte_warn_of_late_change(ht_actor *self, const char *name)
{
    char type[HTE_TYPE_MAX + 1];

    ht_log_mistake_once(
        ht_actor_node(self), type_of(name, type),
        "%s loses what its terminate changes or posts; do that in a handler",
        name);
}

void hte_warn_of_no_reply(ht_actor *self, const char *name)
{
    char type[HTE_TYPE_MAX + 1];

    ht_log_mistake_once(
        ht_actor_node(self), type_of(name, type),
        "a handler of %s has not answered in time, so the entity ends and "
        "loses that handler's changes; reply on every path",
        name);
}

void hte_warn_of_unknown_method(ht_actor *self,
                                const char *name,
                                const char *method)
{
    char type[HTE_TYPE_MAX + 1];

    ht_log_mistake_once(ht_actor_node(self), type_of(name, type),
                        "%s posts %s to itself, but has no such method, so the "
                        "post will fail when it is due",
                        name, method);
}

void hte_warn_of_stray_bound(ht_actor *self, const char *name)
{
    char type[HTE_TYPE_MAX + 1];

    ht_log_mistake_once(
        ht_actor_node(self), type_of(name, type),
        "%s lists rows with a bound (after or before) that lacks the prefix, "
        "so it selects all rows or none; pass a whole key",
        name);
}

void hte_warn_of_early_answer(ht_actor *self, const char *name)
{
    char type[HTE_TYPE_MAX + 1];

    ht_log_mistake_once(
        ht_actor_node(self), type_of(name, type),
        "a handler of %s replied before its read of rows had finished; a read "
        "does not block even with actor.waits, so reply from its callback",
        name);
}
