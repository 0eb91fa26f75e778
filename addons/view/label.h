/* SPDX-License-Identifier: Apache-2.0 */
/* label.h - reads the labels of a metric that another node has reported. */
#ifndef HTV_LABEL_H
#define HTV_LABEL_H

#define HTV_LABEL_BYTES 256

/* Finds the label `name` in a list such as `store="",member="a@h"`, and writes
 * its value without Prometheus's escapes.  Returns false if there is no such
 * label, or if its value is too long. */
bool htv_label(const char *labels,
               const char *name,
               char ret_value[HTV_LABEL_BYTES]);

#endif /* HTV_LABEL_H */
