/* SPDX-License-Identifier: Apache-2.0 */
/* times.c - writes a datetime exactly as isoformat() does.
 * That method builds its result with several rounds of printf-style formatting,
 * which would be most of the cost of storing a state that is full of times.
 * The limited API has no access to a datetime's struct, so we read its
 * attributes. */
#include "bindings/python/native/types.h"

/* The attributes in the order in which they are written, each with its number
 * of digits and the character that precedes it. */
static const struct part {
    const char *name;
    unsigned digits;
    char before;
} parts[] = {{"year", 4, 0},         {"month", 2, '-'},  {"day", 2, '-'},
             {"hour", 2, 'T'},       {"minute", 2, ':'}, {"second", 2, ':'},
             {"microsecond", 6, '.'}};
#define PARTS_COUNT (sizeof(parts) / sizeof(parts[0]))

/* The descriptor of each of those attributes, and the function that reads it.
 * Calling that directly is much faster than looking the attribute up. */
static struct getter {
    PyObject *descriptor;
    descrgetfunc get;
} getters[PARTS_COUNT];

/* Fills in `getters`.  On failure, sets an exception and returns false. */
static bool find_getters(PyObject *class)
{
    for (size_t i = 0; i < PARTS_COUNT; i++) {
        PyObject *descriptor = PyObject_GetAttrString(class, parts[i].name);
        void *get = descriptor != NULL
                        ? PyType_GetSlot(Py_TYPE(descriptor), Py_tp_descr_get)
                        : NULL;

        if (get == NULL) {
            Py_XDECREF(descriptor);
            PyErr_Format(PyExc_TypeError, "%R is not datetime", class);
            return false;
        }
        getters[i].descriptor = descriptor;
        memcpy(&getters[i].get, &get, sizeof(get));
    }
    return true;
}

/* Appends one part of a time at `at`, and returns the new end.  A fraction of
 * zero is left out.  On failure, sets an exception and returns NULL. */
static char *put_part(char *at, size_t index, PyObject *time)
{
    const struct part *part = &parts[index];
    PyObject *value = getters[index].get(getters[index].descriptor, time, NULL);
    long number = value != NULL ? PyLong_AsLong(value) : -1;

    Py_XDECREF(value);
    if (number == -1 && PyErr_Occurred()) {
        return NULL;
    }
    if (number == 0 && part->before == '.') {
        return at;
    }
    if (part->before != 0) {
        *at++ = part->before;
    }
    for (unsigned i = part->digits, rest = (unsigned)number; i-- > 0;
         rest /= 10) {
        at[i] = (char)('0' + rest % 10);
    }
    return at + part->digits;
}

PyObject *htpy_time_text(PyObject *, PyObject *const *args, Py_ssize_t count)
{
    char text[64], *at = text;
    const char *offset;
    Py_ssize_t len;

    if (!htpy_has_args(count, 2, 2) ||
        (offset = PyUnicode_AsUTF8AndSize(args[1], &len)) == NULL) {
        return NULL;
    }
    if (getters[PARTS_COUNT - 1].get == NULL &&
        !find_getters((PyObject *)Py_TYPE(args[0]))) {
        return NULL;
    }
    for (size_t i = 0; i < PARTS_COUNT; i++) {
        if ((at = put_part(at, i, args[0])) == NULL) {
            return NULL;
        }
    }
    if (len > text + sizeof(text) - at) {
        return PyErr_Format(PyExc_ValueError, "the offset %R is too long",
                            args[1]);
    }
    memcpy(at, offset, (size_t)len);
    return PyUnicode_FromStringAndSize(text, at + len - text);
}
