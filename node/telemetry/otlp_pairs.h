/* SPDX-License-Identifier: Apache-2.0 */
/* otlp_pairs.h - the lists of keys and values that configure the exporter of
 * spans: its HTTP headers, and the attributes of its resource.
 *
 * Thread: any.  The functions do no I/O. */
#ifndef HTI_NODE_TELEMETRY_OTLP_PAIRS_H
#define HTI_NODE_TELEMETRY_OTLP_PAIRS_H

#include <hardtack/base.h>

#define HTI_PAIRS_MAX 128

/* A zeroed struct is an empty list.  All texts are printable UTF-8. */
struct hti_pairs {
    struct hti_pair {
        char *key, *value;
    } at[HTI_PAIRS_MAX];
    size_t count;
};

enum hti_pairs_form {
    /* KEY=VALUE,KEY=VALUE with percent-encoding, as in OTEL_RESOURCE_ATTRIBUTES
     */
    HTI_PAIRS_RESOURCE,
    /* the same, with the names of headers as keys */
    HTI_PAIRS_HEADERS,
    /* a line NAME: VALUE for each header, and comments that begin with # */
    HTI_PAIRS_HEADER_LINES,
};

/* Adds the pairs of a text whose keys the list does not have yet.  The names of
 * headers become lower case.  Returns HT_ENOMEM, or HT_EINVAL if the text is
 * malformed, has too many pairs, or has a header that the exporter must write
 * itself.  After an error, the list is unchanged. */
HT_MUSTUSE ht_err hti_pairs_parse(struct hti_pairs *pairs,
                                  const char *text,
                                  enum hti_pairs_form form);
/* Adds a copy of one pair, unless the list has its key.  Returns HT_ENOMEM, or
 * HT_EINVAL if a text is not printable or the list is full. */
HT_MUSTUSE ht_err hti_pairs_add(struct hti_pairs *pairs,
                                const char *key,
                                const char *value);
/* Erases and frees the texts. */
void hti_pairs_fini(struct hti_pairs *pairs);

#endif /* HTI_NODE_TELEMETRY_OTLP_PAIRS_H */
