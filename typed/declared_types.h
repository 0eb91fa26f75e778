/* SPDX-License-Identifier: Apache-2.0 */
/* declared_types.h - the process-wide registry of the message types that a
 * program has declared for use in google.protobuf.Any.
 *
 * Thread: any. */
#ifndef HTI_TYPED_DECLARED_TYPES_H
#define HTI_TYPED_DECLARED_TYPES_H

#include <hardtack/base.h>
#include <stdatomic.h>

#include "proto/admin/admin.pb-c.h"

/* The maximum number of message types in a description.  The same limit applies
 * separately to enums. */
#define HTI_TYPES_MAX 4096

/* The registry of types declared with ht_service_declare_type(), plus the types
 * of their fields.
 *
 * Readers need no lock, because a type is never modified or freed, and is
 * appended before the count is incremented.  If a message that was registered
 * only as a field's type is later declared itself, its entry is replaced. */
struct hti_declared_types {
    atomic_size_t messages_count, enums_count;
    _Atomic(Hardtack__Admin__MessageType *) messages[HTI_TYPES_MAX];
    Hardtack__Admin__EnumType *enums[HTI_TYPES_MAX];
};

/* Returns the registry, which is valid until the process exits. */
const struct hti_declared_types *hti_declared_types(void);

/* Registers the first message in `types` as declared, along with the types that
 * it uses.  Does nothing if it has already been declared.  The registry keeps a
 * copy, and `types` may be modified.  Fails with HT_ETOOBIG or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_declare_types(Hardtack__Admin__Description *types);

#endif /* HTI_TYPED_DECLARED_TYPES_H */
