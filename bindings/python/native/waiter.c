/* SPDX-License-Identifier: Apache-2.0 */
/* waiter.c - lets a thread of a blocking node wait for the result of its own
 * request, without involving the event loop.  See struct htpy_waiter. */
#include "bindings/python/native/bridge.h"

#include <time.h>

#define WAITER_CAPSULE "hardtack.Waiter"

struct waiter {
    struct htpy_waiter base;
    struct htpy_bridge *bridge;
    PyObject *owner; /* the bridge's capsule, which keeps the queue alive */
};

static void waiter_free(PyObject *capsule)
{
    struct waiter *waiter = PyCapsule_GetPointer(capsule, WAITER_CAPSULE);

    /* In a forked child, the queue's lock may never be released. */
    if (waiter->bridge->forks == htpy_forks) {
        htpy_waiter_fini(&waiter->bridge->queue, &waiter->base);
    }
    Py_DECREF(waiter->owner);
    free(waiter);
}

PyObject *htpy_waiter(PyObject *, PyObject *args)
{
    struct htpy_bridge *bridge;
    unsigned long long token;
    struct waiter *waiter;
    PyObject *capsule;

    if (!PyArg_ParseTuple(args, "O&K", htpy_to_bridge, &bridge, &token)) {
        return NULL;
    }
    waiter = malloc(sizeof(*waiter));
    if (waiter == NULL) {
        return PyErr_NoMemory();
    }
    capsule = PyCapsule_New(waiter, WAITER_CAPSULE, waiter_free);
    if (capsule == NULL) {
        free(waiter);
        return NULL;
    }
    *waiter = (struct waiter){.base.token = token,
                              .bridge = bridge,
                              .owner = Py_NewRef(PyTuple_GetItem(args, 0))};
    htpy_waiter_init(&bridge->queue, &waiter->base);
    return capsule;
}

PyObject *htpy_wait(PyObject *, PyObject *args)
{
    struct htpy_waiter *waiter;
    PyThreadState *saved;
    PyObject *capsule;
    struct timespec end;
    double seconds;

    if (!PyArg_ParseTuple(args, "Od", &capsule, &seconds) ||
        (waiter = PyCapsule_GetPointer(capsule, WAITER_CAPSULE)) == NULL) {
        return NULL;
    }
    (void)clock_gettime(CLOCK_REALTIME, &end);
    end.tv_nsec += (long)(seconds * 1e9);
    end.tv_sec += end.tv_nsec / 1000000000;
    end.tv_nsec %= 1000000000;
    saved = PyEval_SaveThread();
    waiter->has_woken =
        waiter->has_woken || sem_timedwait(&waiter->arrived, &end) == 0;
    PyEval_RestoreThread(saved);
    return waiter->has_woken ? Py_BuildValue("iy#", waiter->reply->code,
                                             (const char *)(waiter->reply + 1),
                                             (Py_ssize_t)waiter->reply->len)
                             : Py_NewRef(Py_None);
}
