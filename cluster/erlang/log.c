/* SPDX-License-Identifier: Apache-2.0 */
/* log.c - writes the output of remote Erlang functions to this node's log.
 * When this node calls a function on an Erlang node, anything that the function
 * prints or logs is sent here.
 *
 * This happens because Erlang sends a process's output to another process,
 * called its "group leader".  This node is the group leader of every function
 * that it calls, and of all processes that the function starts.  Erlang also
 * sends their log events and crash reports to the name logger_proxy on the
 * group leader's node, and omits them from its own default log handler. */
#include "base/os/locked.h"
#include "cluster/erlang/erlang.h"
#include "typed/erlang/term_text.h"

/* The buffer size for the logged text, which is three quarters of a log
 * line. */
#define TEXT_SIZE 1536

/* Reads the Module, Function and Args that an I/O request wants us to call in
 * order to produce its text.  We emulate io_lib:format/2.  For any other
 * function, we just display the arguments. */
static void read_call(ht_term_reader *r, char text[TEXT_SIZE])
{
    bool is_io_lib = hti_erl_is(ht_term_read_atom(r), "io_lib");
    bool is_format = hti_erl_is(ht_term_read_atom(r), "format");
    ht_term_reader args = *r;

    if (is_io_lib && is_format && ht_term_read_list(&args) == 2) {
        hti_term_text_formatted(args, text, TEXT_SIZE);
    } else {
        (void)hti_term_read_display(r, text, TEXT_SIZE);
    }
}

/* An output request is {put_chars, Encoding, Text} or {put_chars, Encoding,
 * Module, Function, Args}.  Encoding may be omitted. */
bool hti_erl_log_output(struct hti_link *link, ht_term_reader *r)
{
    struct hti_cluster *c = link->cluster;
    size_t count = ht_term_read_tuple(r);
    char text[TEXT_SIZE];

    if (count > 5 || !ht_term_match_atom(r, "put_chars")) {
        return false;
    }
    if (count == 3 || count == 5) {
        (void)ht_term_read_atom(r);
    }
    if (count <= 3) {
        hti_term_text(*r, text, sizeof text);
    } else {
        read_call(r, text);
    }
    hti_cluster_log_limited(c, &c->erl->log_output, HT_LOG_INFO,
                            "HT-ERLANG-OUTPUT", "name=\"%s\" text=\"%s\"",
                            link->name, text);
    return true;
}

static ht_log_level read_level(ht_term_reader *r)
{
    ht_bytes level = ht_term_read_atom(r);

    if (hti_erl_is(level, "debug")) {
        return HT_LOG_DEBUG;
    }
    if (hti_erl_is(level, "info") || hti_erl_is(level, "notice")) {
        return HT_LOG_INFO;
    }
    return hti_erl_is(level, "warning") ? HT_LOG_WARN : HT_LOG_ERROR;
}

/* A log event is either {log, Level, Format, Args, Meta} or {log, Level,
 * TextOrReport, Meta}. */
void hti_erl_log_event(struct hti_link *link, const struct hti_erl_control *m)
{
    ht_term_reader r = ht_term_of_bytes(m->payload.data, m->payload.len);
    struct hti_cluster *c = link->cluster;
    bool has_format = hti_term_match_tuple(&r, "log", 5);
    char text[TEXT_SIZE];
    ht_log_level level;

    HTI_ASSERT_LOCKED(&link->lock);
    if (!has_format && !hti_term_match_tuple(&r, "log", 4)) {
        hti_link_dropped(link, "no event of logger");
        return;
    }
    level = read_level(&r);
    if (level < hti_rt_log(c->node)->level) {
        return; /* filtered events must not count against the rate limit */
    }
    if (has_format) {
        hti_term_text_formatted(r, text, sizeof text);
    } else {
        hti_term_text(r, text, sizeof text);
    }
    hti_cluster_log_limited(c, &c->erl->log_events, level, "HT-ERLANG-LOG",
                            "name=\"%s\" text=\"%s\"", link->name, text);
}
