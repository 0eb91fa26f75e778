/* SPDX-License-Identifier: Apache-2.0 */
/* schema.h - rebuilds .proto files from the descriptions of services, in the
 * binary form (FileDescriptorProto) that gRPC's reflection hands out.
 *
 * A description lists methods, messages and enums by their full names.  It does
 * not say where a package ends, or in which file a type stood.  So the files
 * are invented: one for each package, and more if packages use each other,
 * because imports must not form a cycle.  The result means the same on the wire
 * and in JSON.  It has only the types that the added methods need, and the
 * declared types if one of them is an Any.
 *
 * This module does no I/O.  Only one thread may use a schema, which borrows the
 * descriptions that were added to it. */
#ifndef GW_GRPC_REFLECTION_SCHEMA_H
#define GW_GRPC_REFLECTION_SCHEMA_H

#include <sys/queue.h>

#include "base/data/bytes.h"
#include "base/data/table.h"
#include "proto/admin/admin.pb-c.h"
#include "proto/arena.h"

/* The most services, messages and enums in one schema. */
#define GW_SYMBOLS_MAX 4096

struct gw_proto_file;

/* A service, a message or an enum.  If a symbol has none of the three
 * descriptions, it is a message that only encloses other types. */
struct gw_symbol {
    UT_hash_handle hh; /* by name */
    const char *name;  /* its full name */
    const Hardtack__Admin__MessageType *message;
    const Hardtack__Admin__EnumType *enumeration;
    const Hardtack__Admin__Method **methods; /* a service has at least one */
    size_t methods_count;

    struct gw_symbol **uses; /* the types of its fields or methods */
    size_t uses_count;
    bool has_any; /* it is an Any, or is known to use one, directly or not */
    struct gw_symbol *parent; /* NULL: it stands directly in its package */
    struct gw_symbol *top;    /* its outermost message, or itself */
    SLIST_HEAD(gw_symbols, gw_symbol) nested;
    SLIST_ENTRY(gw_symbol) sibling; /* in parent->nested or file->symbols */

    /* These are set only where top is the symbol itself. */
    unsigned level; /* how many other packages lie below it, at most */
    struct gw_proto_file *file;
};

struct gw_proto_file {
    UT_hash_handle hh; /* by name */
    const char *name, *package;
    struct gw_symbols symbols;
    struct gw_proto_file **imports;
    size_t imports_count;
    bool proto2;
    bool listed; /* it is part of the answer that is being written */
};

struct gw_schema {
    struct hti_arena *memory;
    struct gw_symbol *symbols;   /* a table */
    struct gw_proto_file *files; /* a table */
    bool failed;
};

/* ---- schema.c ------------------------------------------------------------ */

struct gw_schema *gw_schema_new(void);         /* NULL without memory */
void gw_schema_free(struct gw_schema *schema); /* does nothing for NULL */
/* Adds a service with the methods for which allowed is true, or with all if it
 * is NULL.  If two descriptions define one name, the first wins. */
void gw_schema_add(struct gw_schema *schema,
                   const Hardtack__Admin__Description *description,
                   const bool *allowed);
/* Arranges the symbols in files.  Call it once, after the last service was
 * added.  Returns false if there were too many symbols, or memory was short. */
HT_MUSTUSE bool gw_schema_arrange(struct gw_schema *schema);
/* These return NULL if the schema has no such name. */
struct gw_symbol *gw_schema_symbol(const struct gw_schema *schema,
                                   ht_bytes name);
struct gw_proto_file *gw_schema_file(const struct gw_schema *schema,
                                     ht_bytes name);
/* The file that defines a symbol, or a method or field of one. */
struct gw_proto_file *gw_schema_file_of(const struct gw_schema *schema,
                                        ht_bytes name);

/* ---- descriptor.c -------------------------------------------------------- */

/* Appends a file and all that it imports, directly or not, each as the field
 * with this number. */
void gw_schema_write(const struct gw_schema *schema,
                     struct gw_proto_file *file,
                     uint32_t number,
                     struct hti_bytes *out);

#endif /* GW_GRPC_REFLECTION_SCHEMA_H */
