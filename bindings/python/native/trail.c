/* SPDX-License-Identifier: Apache-2.0 */
/* trail.c - records and checks trails; see trail.h.  Each read takes three
 * elements of the list: (object, name, value) for an attribute, and (container,
 * None, items) for a container.  A trail that Python builds for itself may also
 * have (container, Ellipsis, length), which checks only the length. */
#include "bindings/python/native/trail.h"

/* ---- recording ---------------------------------------------------------- */

void htpy_trail_give_up(PyObject **trail)
{
    if (*trail != NULL) {
        PyErr_Clear();
        (void)PyList_SetSlice(*trail, 0, PY_SSIZE_T_MAX, NULL);
        *trail = NULL;
    }
}

void htpy_trail_attribute(PyObject **trail,
                          PyObject *object,
                          PyObject *name,
                          PyObject *value)
{
    if (*trail != NULL && (PyList_Append(*trail, object) != 0 ||
                           PyList_Append(*trail, name) != 0 ||
                           PyList_Append(*trail, value) != 0)) {
        htpy_trail_give_up(trail);
    }
}

void htpy_trail_items(PyObject **trail, PyObject *container, PyObject *items)
{
    htpy_trail_attribute(trail, container, Py_None, items);
}

/* Returns whether Python code that reads the container sees what we do.  A
 * subclass may keep its own order, for example, as OrderedDict does. */
static bool is_plain_container(PyObject *value)
{
    return PyDict_CheckExact(value) || PyList_CheckExact(value) ||
           PyAnySet_CheckExact(value) || PyTuple_Check(value);
}

/* Returns whether the container has a list among its values.  A conversion
 * accepts a list in place of a tuple, and then reads that list too. */
static bool holds_a_list(PyObject *items, bool are_pairs)
{
    for (Py_ssize_t i = PyList_Size(items); i-- > 0;) {
        PyObject *item = PyList_GetItem(items, i);

        if (PyList_Check(are_pairs ? PyTuple_GetItem(item, 1) : item)) {
            return true;
        }
    }
    return false;
}

void htpy_trail_container(PyObject **trail, PyObject *container)
{
    bool is_dict = PyDict_Check(container);
    PyObject *items = NULL;

    if (*trail != NULL && is_plain_container(container)) {
        items = is_dict ? PyDict_Items(container) : PySequence_List(container);
    }
    if (items != NULL && !holds_a_list(items, is_dict)) {
        htpy_trail_items(trail, container, items);
    } else {
        htpy_trail_give_up(trail);
    }
    Py_XDECREF(items);
}

void htpy_trail_scalar(PyObject **trail, PyObject *value)
{
    if (!PyFloat_CheckExact(value) && !PyBytes_CheckExact(value) &&
        !PyType_HasFeature(Py_TYPE(value), Py_TPFLAGS_LONG_SUBCLASS |
                                               Py_TPFLAGS_UNICODE_SUBCLASS)) {
        htpy_trail_give_up(trail);
    }
}

/* ---- checking ----------------------------------------------------------- */

static bool has_attribute(PyObject *object, PyObject *name, PyObject *value)
{
    PyObject *now = PyObject_GetAttr(object, name);
    bool is_same = now == value;

    Py_XDECREF(now);
    return is_same;
}

static bool has_pairs(PyObject *dict, PyObject *pairs)
{
    bool is_same = PyDict_Size(dict) == PyList_Size(pairs);
    PyObject *key, *value;

    for (Py_ssize_t at = 0, i = 0;
         is_same && PyDict_Next(dict, &at, &key, &value); i++) {
        PyObject *pair = PyList_GetItem(pairs, i);

        is_same = PyTuple_GetItem(pair, 0) == key &&
                  PyTuple_GetItem(pair, 1) == value;
    }
    return is_same;
}

static bool has_items(PyObject *container, PyObject *items)
{
    PyObject *now = PySequence_List(container);
    Py_ssize_t count = PyList_Size(items);
    bool is_same = now != NULL && PyList_Size(now) == count;

    for (Py_ssize_t i = 0; is_same && i < count; i++) {
        is_same = PyList_GetItem(now, i) == PyList_GetItem(items, i);
    }
    Py_XDECREF(now);
    return is_same;
}

static bool is_as_recorded(PyObject *object, PyObject *name, PyObject *value)
{
    if (name == Py_Ellipsis) {
        return PyObject_Size(object) == PyLong_AsSsize_t(value);
    }
    if (name != Py_None) {
        return has_attribute(object, name, value);
    }
    return PyDict_Check(object) ? has_pairs(object, value)
                                : has_items(object, value);
}

PyObject *htpy_is_unchanged(PyObject *, PyObject *const *args, Py_ssize_t count)
{
    PyObject *trail = htpy_has_args(count, 1, 1) ? args[0] : NULL;
    Py_ssize_t size = trail != NULL ? PyList_Size(trail) : -1;
    bool is_same = size > 0;

    if (size < 0) {
        return NULL;
    }
    for (Py_ssize_t i = 0; is_same && i + 2 < size; i += 3) {
        PyObject *object = PyList_GetItem(trail, i);
        PyObject *name = PyList_GetItem(trail, i + 1);
        PyObject *value = PyList_GetItem(trail, i + 2);

        is_same = is_as_recorded(object, name, value);
    }
    if (is_same) {
        return Py_NewRef(Py_True);
    }
    /* Leave it to the encoder to report an attribute that cannot be read. */
    if (PyErr_Occurred() && !PyErr_ExceptionMatches(PyExc_Exception)) {
        return NULL;
    }
    PyErr_Clear();
    return Py_NewRef(Py_False);
}
