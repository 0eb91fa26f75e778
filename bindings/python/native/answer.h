/* SPDX-License-Identifier: Apache-2.0 */
/* answer.h - the class Answer, a future for the node's reply to a request.  It
 * knows nothing about nodes, and is documented in _native.pyi.
 *
 * Thread: only that of the future's event loop, which must hold the GIL. */
#ifndef HTPY_ANSWER_H
#define HTPY_ANSWER_H

#include "bindings/python/native/types.h"

/* Adds the class to the module.  On failure, sets an exception and returns
 * false. */
bool htpy_add_answer_class(PyObject *module);

#endif /* HTPY_ANSWER_H */
