/* SPDX-License-Identifier: Apache-2.0 */
/* carry.c - carries the state of a Python actor across an upgrade.  Only Python
 * can access that state, so the save and restore callbacks just queue an event.
 * Python sends the result later, in a letter.
 *
 * A saved state consists of the number of file descriptors, the descriptors
 * themselves, and the bytes that Python supplied. */
#include "bindings/python/native/bridge.h"

#include <unistd.h>

#include "subprocess/inside/carry.h"

#define DESCRIPTORS_MAX 64 /* file descriptors per actor */

/* The header that describes the saved state in a RESTORE event.  carried.py
 * relies on this layout. */
struct saved {
    uint32_t version, rolled_back;
};

/* The letter in which Python reports the result of a save or a restore. */
struct result {
    struct htpy_letter head;
    bool is_save, has_failed;
    int fds[DESCRIPTORS_MAX];
    uint32_t fds_count;
    size_t len;
    char data[]; /* the saved state or an error reason, plus a NUL */
};

/* Queues an event without data for `self`.  Returns false if out of memory. */
static bool queue_event(ht_actor *self, enum htpy_kind kind)
{
    const struct htpy_actor *actor = ht_state(self);
    struct htpy_event *event = htpy_event_new(
        (struct htpy_event){.kind = kind, .pid = ht_self(self).pid}, NULL, 0);

    htpy_queue_push(&actor->bridge->queue, event);
    return event != NULL;
}

static ht_err on_save(ht_actor *self, ht_args *)
{
    htpy_release_born_event(ht_state(self));
    if (!queue_event(self, HTPY_SAVE)) {
        return HT_ENOMEM;
    }
    hti_carry_later(self);
    return HT_OK;
}

/* Initializes a carried actor, and passes its saved state and file descriptors
 * to Python in a RESTORE event. */
static ht_err on_restore(ht_actor *self, const ht_saved *saved, ht_reader *in)
{
    const struct htpy_recipe *recipe = ht_state(self);
    const struct saved head = {saved->version, saved->rolled_back};
    const uint32_t wanted = ht_read_u32(in);
    struct htpy_event *event = NULL;
    int fds[DESCRIPTORS_MAX];
    size_t count = 0;
    ht_bytes state;
    uint8_t *room;

    while (count < wanted && count < DESCRIPTORS_MAX) {
        fds[count++] = ht_restore_fd(self, in);
    }
    state = ht_read_bytes(in);
    if (ht_read_end(in) == HT_OK) {
        event = htpy_start_event_new(
            self, HTPY_RESTORE, recipe,
            sizeof(head) + count * sizeof(int) + state.len, &room);
    }
    if (event == NULL || htpy_actor_init(self, recipe) != HT_OK) {
        while (count > 0) {
            (void)close(fds[--count]);
        }
        free(event);
        return in->err != HT_OK ? in->err : HT_ENOMEM;
    }
    event->code = (int)count;
    room = mempcpy(room, &head, sizeof(head));
    room = mempcpy(room, fds, count * sizeof(int));
    if (state.len > 0) {
        memcpy(room, state.data, state.len);
    }
    hti_carry_later(self);
    htpy_queue_push(&recipe->service->bridge->queue, event);
    return HT_OK;
}

const ht_carry htpy_carry = {.save = on_save, .restore = on_restore};

PyObject *htpy_offer_carried(PyObject *, PyObject *args)
{
    struct htpy_bridge *bridge;
    ht_actor_spec spec = {};
    ht_err err;

    if (!PyArg_ParseTuple(args, "O&O&", htpy_to_bridge, &bridge, htpy_to_spec,
                          &spec) ||
        htpy_enter(bridge) == NULL) {
        return NULL;
    }
    err = hti_carry_kind_add(bridge->node, &spec);
    htpy_leave(bridge);
    return err == HT_OK ? Py_NewRef(Py_None) : htpy_fail(err, "");
}

/* ---- results from Python ------------------------------------------------- */

static ht_err run_resume(ht_actor *self, void *letter)
{
    ht_letter_free(letter);
    return queue_event(self, HTPY_RESUME) ? HT_OK : HT_ENOMEM;
}

static void finish_save(ht_actor *self, const struct result *r)
{
    ht_args out = HT_ARGS_INIT;

    ht_args_u32(&out, r->fds_count);
    for (uint32_t i = 0; i < r->fds_count; i++) {
        ht_save_fd(self, &out, r->fds[i]);
    }
    ht_args_bytes(&out, r->data, r->len);
    hti_carry_saved(self, r->has_failed ? HT_EFAILED : out.err, &out,
                    r->has_failed ? r->data : NULL);
    ht_args_fini(&out);
}

/* Reports the result of a save or a restore to the library.  The library then
 * delays the actor's letters (internal messages) until the outcome of the
 * upgrade is known.  We take advantage of that by sending one more letter,
 * which queues the RESUME event.  It runs only if and when the actor is to
 * continue. */
static ht_err run_result(ht_actor *self, void *letter)
{
    const struct result *r = letter;

    if (r->is_save) {
        finish_save(self, r);
    } else if (!r->has_failed || !hti_carry_start_anew(self, r->data)) {
        hti_carry_restored(self, r->has_failed ? HT_EFAILED : HT_OK,
                           r->has_failed ? r->data : NULL);
    }
    ht_letter_send(ht_actor_node(self), ht_self(self), letter, run_resume,
                   ht_letter_free);
    return HT_OK;
}

static PyObject *send_result(PyObject *args, bool is_save)
{
    struct htpy_bridge *bridge;
    const char *data, *fds = "";
    Py_ssize_t len, fds_len = 0;
    unsigned long long pid;
    struct result *r;
    int has_failed;

    if (!PyArg_ParseTuple(args, "O&Kpy#|y#", htpy_to_bridge, &bridge, &pid,
                          &has_failed, &data, &len, &fds, &fds_len)) {
        return NULL;
    }
    if ((size_t)fds_len > sizeof(r->fds)) {
        return PyErr_Format(PyExc_ValueError,
                            "an actor can carry only %d sockets",
                            DESCRIPTORS_MAX);
    }
    r = ht_letter_new(sizeof(*r) + (size_t)len + 1);
    if (r == NULL) {
        return PyErr_NoMemory();
    }
    *r = (struct result){.is_save = is_save,
                         .has_failed = has_failed != 0,
                         .fds_count = (uint32_t)((size_t)fds_len / sizeof(int)),
                         .len = (size_t)len};
    memcpy(r->fds, fds, (size_t)fds_len);
    *(char *)mempcpy(r->data, data, r->len) = '\0';
    return htpy_send(bridge, pid, &r->head, run_result, ht_letter_free);
}

PyObject *htpy_saved(PyObject *, PyObject *args)
{
    return send_result(args, true);
}

PyObject *htpy_restored(PyObject *, PyObject *args)
{
    return send_result(args, false);
}
