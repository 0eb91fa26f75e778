/* SPDX-License-Identifier: Apache-2.0 */
/* mistakes.c - words the warnings of mistakes.h. */
#include "addons/entity/instance/mistakes.h"

#include <hardtack/layer.h>

#include "addons/entity/base/place.h"
#include "base/text/utf8.h"
#include "proto/validate.h"

static const char *type_of(const char *name, char type[HTE_TYPE_MAX + 1])
{
    (void)hti_utf8_copy(type, HTE_TYPE_MAX + 1, name, hte_type_len(name));
    return type;
}

void hte_warn_if_unreadable(ht_actor *self,
                            const char *name,
                            const ProtobufCMessageDescriptor *descriptor,
                            ht_bytes packed)
{
    char type[HTE_TYPE_MAX + 1], why[HTI_PB_FAULT_SIZE];

    if (!hti_pb_validate(descriptor, packed, 0, NULL) &&
        hti_pb_diagnose(descriptor, packed, why) != HTI_PB_SOUND) {
        ht_log_mistake_once(
            ht_actor_node(self), type_of(name, type),
            "%s stores a state that callers and exports cannot read: %s; cut "
            "text only between characters, and keep other data as bytes",
            name, why);
    }
}

void hte_warn_of_unstored(ht_actor *self, const char *name)
{
    char type[HTE_TYPE_MAX + 1];

    ht_log_mistake_once(
        ht_actor_node(self), type_of(name, type),
        "%s loses a change of its state; call ht_entity_change() in each "
        "callback that changes it, and do not keep the pointer",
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
