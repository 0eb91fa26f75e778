/* SPDX-License-Identifier: Apache-2.0 */
/* text.h - writes an inspection as the text that `hardtack inspect` prints.
 * The text has no control characters but its line feeds.
 *
 * Thread: any. */
#ifndef HTI_NODE_INSPECT_TEXT_H
#define HTI_NODE_INSPECT_TEXT_H

#include "proto/admin/inspect.pb-c.h"

/* in->actor must be set.  Returns a string that the caller must free, or NULL
 * if memory is short. */
char *hti_inspection_text(const Hardtack__Inspect__Inspection *in);

#endif /* HTI_NODE_INSPECT_TEXT_H */
