/* SPDX-License-Identifier: Apache-2.0 */
/* trail.h - lets us find out that a value would encode to the same bytes as
 * before, without encoding it again.
 *
 * A *trail* records every read of mutable data that one encode() has made: each
 * attribute with the object that it held, and each container with its items.
 * If all of those reads still give the very same objects, then the encoding is
 * the same.  The converse is not true, so a mismatch only means that the value
 * has to be encoded again.
 *
 * A trail is a Python list, so that it keeps those objects alive and their
 * addresses cannot be reused.  It is left empty, and then never matches, if the
 * encoder has read something that we cannot follow, such as a bytearray.
 *
 * The functions that take `trail` do nothing if *trail is NULL, and set it to
 * NULL when they give up, which includes running out of memory.
 *
 * Thread: the caller must hold the GIL. */
#ifndef HTPY_TRAIL_H
#define HTPY_TRAIL_H

#include "bindings/python/native/types.h"

/* Records that the attribute `name` of `object` holds `value`. */
void htpy_trail_attribute(PyObject **trail,
                          PyObject *object,
                          PyObject *name,
                          PyObject *value);
/* Records the contents of a container.  `items` is a list that nobody will
 * change: the result of PyDict_Items() for a dict, and of PySequence_List()
 * otherwise. */
void htpy_trail_items(PyObject **trail, PyObject *container, PyObject *items);
/* Records the contents of a container that is about to be read by other means,
 * such as a conversion in Python. */
void htpy_trail_container(PyObject **trail, PyObject *container);
/* Gives up unless `value`, which is about to be encoded as a number, a string
 * or bytes, is immutable. */
void htpy_trail_scalar(PyObject **trail, PyObject *value);
void htpy_trail_give_up(PyObject **trail);

#endif /* HTPY_TRAIL_H */
