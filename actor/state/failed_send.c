/* SPDX-License-Identifier: Apache-2.0 */
/* failed_send.c - records the details of a call or cast that failed.  See
 * failed_send.h. */
#include "actor/state/failed_send.h"

#include <string.h>

#include "actor/state/state.h"
#include "actor/state/thread.h"
#include "base/data/bytes.h"
#include "base/os/error_message.h"
#include "base/report/explanation.h"
#include "base/report/invalid.h"

static_assert(sizeof(struct hti_failed_send) <= HTI_ERROR_MESSAGE_BYTES,
              "a failed send must fit in the buffer for an error message");

static thread_local char *last_failed_send;
/* The last cast that this thread could not forward.  The actor's pid and its
 * count of handled items identify the callback that got the error. */
static thread_local struct failed_forward {
    uint64_t pid;
    uint32_t handled;
    ht_err err;
} last_forward;

HTI_AFTER_WAIT struct hti_failed_send *hti_last_failed_send(void)
{
    return hti_error_message_buffer(&last_failed_send);
}

/* ---- filling in --------------------------------------------------------- */

void hti_failed_send_copy(char *field, size_t size, ht_bytes text)
{
    size_t len = text.len < size ? text.len : size - 1;

    if (len > 0) {
        memcpy(field, text.data, len);
    }
    field[len] = '\0';
}

static void set_text(char *field, size_t size, const char *text)
{
    if (text != NULL) {
        hti_failed_send_copy(field, size,
                             (ht_bytes){text, strnlen(text, size)});
    }
}

struct hti_failed_send *hti_failed_send_init(struct hti_failed_send *m,
                                             ht_err err,
                                             ht_ref to,
                                             const char *method)
{
    if (m != NULL) {
        memset(m, 0, offsetof(struct hti_failed_send, method));
        m->err = err;
        m->to = to;
        m->method[0] = m->name[0] = m->node[0] = m->reason[0] = '\0';
        hti_failed_send_add_method(m, method);
    }
    if (m == hti_last_failed_send()) {
        hti_explanation_note_send(err);
    }
    return m;
}

void hti_failed_send_add_dest(struct hti_failed_send *m, const ht_dest *to)
{
    /* Validate `to` first: if the caller did not zero the struct, it may
     * contain wild pointers. */
    if (m == NULL || HTI_WHY_INVALID(to) != NULL) {
        return;
    }
    m->is_group = to->group != NULL;
    m->is_global = to->global != NULL;
    set_text(m->name, sizeof(m->name),
             to->group != NULL  ? to->group
             : to->name != NULL ? to->name
                                : to->global);
    set_text(m->node, sizeof(m->node), to->node);
    if (m->to.node == 0) {
        m->to = to->ref;
    }
}

void hti_failed_send_add_method(struct hti_failed_send *m, const char *method)
{
    if (m != NULL) {
        set_text(m->method, sizeof(m->method), method);
    }
}

void hti_failed_send_add_reason(struct hti_failed_send *m, const char *reason)
{
    if (m != NULL) {
        set_text(m->reason, sizeof(m->reason), reason);
    }
}

/* ---- messages that have not been sent ----------------------------------- */

HTI_RARE ht_err hti_failed_send_to_ref(ht_err err,
                                       ht_ref to,
                                       const char *method)
{
    (void)hti_failed_send_init(hti_last_failed_send(), err, to, method);
    return err;
}

HTI_RARE ht_err hti_failed_send_to_dest(ht_err err,
                                        const ht_dest *to,
                                        const char *method)
{
    hti_failed_send_add_dest(
        hti_failed_send_init(hti_last_failed_send(), err, (ht_ref){}, method),
        to);
    return err;
}

HTI_RARE ht_err hti_failed_send_to_all(ht_err err,
                                       const ht_dest *to,
                                       const char *method)
{
    struct hti_failed_send *m = hti_last_failed_send();

    (void)hti_failed_send_to_dest(err, to, method);
    if (m != NULL) {
        m->is_cast_to_all = true;
    }
    return err;
}

HTI_AFTER_WAIT ht_err hti_failed_send_note_forward(ht_err err)
{
    const ht_actor *a = hti_thread.actor;

    last_forward =
        (struct failed_forward){a->self_pid, (uint32_t)a->handled, err};
    return err;
}

HTI_AFTER_WAIT ht_err hti_failed_send_excuse_forward(ht_err err)
{
    const ht_actor *a = hti_thread.actor;

    return a != NULL && last_forward.pid == a->self_pid &&
                   last_forward.handled == (uint32_t)a->handled &&
                   last_forward.err == err
               ? HT_OK
               : err;
}

HTI_RARE ht_err hti_failed_send_of_view(ht_err err, const struct hti_view *view)
{
    struct hti_failed_send *m = hti_failed_send_init(
        hti_last_failed_send(), err, (ht_ref){view->node, view->to}, NULL);

    if (m != NULL) {
        hti_failed_send_copy(m->method, sizeof(m->method), view->variant);
        hti_failed_send_copy(m->name, sizeof(m->name), view->to_name);
    }
    return err;
}
