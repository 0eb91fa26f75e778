/* SPDX-License-Identifier: Apache-2.0 */
/* tree.h - the red-black trees of libbsd.  They allocate nothing, and an empty
 * one is a NULL pointer.
 *
 * RB_INSERT() refuses an element that compares equal to one in the tree, and
 * returns that one. */
#ifndef HTI_BASE_TREE_H
#define HTI_BASE_TREE_H

#include <bsd/sys/tree.h>
#include <stdint.h>

/* Defines the functions of a tree; a file need not use all of them. */
#define HTI_TREE(name, type, field, compare)                                   \
    RB_PROTOTYPE_INTERNAL(name, type, field, compare,                          \
                          __attribute__((unused)) static)                      \
    RB_GENERATE_INTERNAL(name, type, field, compare,                           \
                         __attribute__((unused)) static)

/* Compares a and b, unless an earlier comparison has decided. */
static inline int hti_then(int order, uint64_t a, uint64_t b)
{
    return order != 0 ? order : (a > b) - (a < b);
}

#endif /* HTI_BASE_TREE_H */
