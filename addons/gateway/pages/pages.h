/* SPDX-License-Identifier: Apache-2.0 */
/* pages.h - a table of web pages that the gateway serves from memory.
 *
 * Each page is stored under exactly one URL path.  Serving a request never
 * touches the file system, so a crafted path cannot expose files on the server.
 *
 * Any thread may use the table.  It has a lock, and no other lock is taken
 * while that lock is held. */
#ifndef GW_PAGES_PAGES_H
#define GW_PAGES_PAGES_H

#include <hardtack/base.h>

#include "base/data/table.h"

struct gw_pages;

/* A reference-counted page.  It may be read for as long as a reference is
 * held. */
struct gw_page {
    UT_hash_handle hh; /* keyed by path; protected by the table's lock */
    char *path;
    char *content_type;
    char etag[36]; /* the ETag, including its quotes */
    void *data;
    size_t len;
    /* The number of the gw_pages_load() call that read this page, or 0 if the
     * page was added in another way, such as by ht_gateway_page(). */
    unsigned load;
    _Atomic unsigned refs;
    /* Used by gw_pages_load() to link pages that are not yet in the table, or
     * have just been removed from it. */
    struct gw_page *next;
};

struct gw_pages *gw_pages_new(void);
void gw_pages_free(struct gw_pages *pages); /* does nothing for NULL */
/* Adds or replaces the page at `path`, or removes it if `data` is NULL.  See
 * ht_gateway_page() for details. */
HT_MUSTUSE ht_err gw_pages_put(struct gw_pages *pages,
                               const char *path,
                               const char *content_type,
                               const void *data,
                               size_t len);
/* Sets a fallback page, which is served at `path` as long as no other page has
 * that path.  Call this at most once, before other threads use the table.  May
 * fail with HT_ENOMEM. */
HT_MUSTUSE ht_err gw_pages_set_fallback(struct gw_pages *pages,
                                        const char *path,
                                        const char *content_type,
                                        const void *data,
                                        size_t len);
/* Loads the files in `directory`, atomically replacing those from the previous
 * load.  Each file is served under its relative path, and each index.html also
 * under the path of its directory.  Names that start with a dot are skipped, as
 * are NAME.gz and NAME.br if NAME exists.  A file of unknown type is an error.
 *
 * If is_app is set, the directory is the output of a bundler.  Its
 * subdirectories are then loaded too, and fixed size limits apply instead of
 * page_bytes_max.
 *
 * On failure, `why` holds the error message, and the old files remain in place
 * (though running out of memory may leave some of them replaced).  Only one
 * thread at a time may call this function. */
HT_MUSTUSE ht_err gw_pages_load(struct gw_pages *pages,
                                const char *directory,
                                bool is_app,
                                size_t page_bytes_max,
                                char *why,
                                size_t why_len);
/* Returns the page at `path`, or NULL if there is none.  The caller must
 * release it with gw_page_unref(). */
struct gw_page *gw_pages_get(struct gw_pages *pages, const char *path);
struct gw_page *gw_page_ref(struct gw_page *page); /* returns page */
void gw_page_unref(struct gw_page *page);          /* does nothing for NULL */

#endif /* GW_PAGES_PAGES_H */
