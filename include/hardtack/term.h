/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/term.h - builds and reads Erlang terms, the values that Erlang
 * processes exchange, so that a C program can talk to Erlang nodes.  Use it for
 * anything that hardtack/args.h cannot express: atoms, nested tuples, maps, and
 * messages to a process that is not a gen_server.
 *
 *   ht_term t = HT_TERM_INIT;
 *   ht_term_format(&t, "{job, %s, #{priority => %d}}", "resize", 3);
 *   err = ht_term_cast(node, to, &t);   // also frees t
 *
 * Terms are written and read from left to right: first the header of a tuple,
 * list or map, and then its elements.  An ht_term or ht_term_reader records the
 * first error in its `err` field, and ignores all later calls.  Only one thread
 * at a time may use a given ht_term or ht_term_reader.  The only function that
 * blocks is ht_term_call_wait().
 *
 * Erlang never frees atoms, and an Erlang node crashes if it has too many, so
 * never create an atom from user input.  Once 131,072 distinct atoms have been
 * sent, any term that contains a new one is refused with HT_EBUSY. */
#ifndef HARDTACK_TERM_H
#define HARDTACK_TERM_H

#include <hardtack/actor.h>
#include <hardtack/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The maximum nesting depth of a term that is sent, parsed or printed. */
#define HT_TERM_DEPTH_MAX 64

/* ---- writing ------------------------------------------------------------ */

/**
 * A buffer for building a term, in Erlang's external term format without the
 * version byte.  You may read `err`, and as long as that is HT_OK, you may also
 * read `data` and `len`.  The other fields are private.
 */
typedef struct ht_term {
    uint8_t *data;
    size_t len;
    size_t cap;
    ht_err err;
    bool borrowed;
} ht_term;
/** Initializes an empty ht_term. */
#define HT_TERM_INIT {NULL, 0, 0, HT_OK, false}

/** Frees a term that you are not going to send.  Does nothing if t is NULL. */
HT_API void ht_term_fini(ht_term *t);

/**
 * These functions append an integer to a term.  Like all the append functions,
 * they copy the value and report errors in t->err: HT_ENOMEM, or HT_EINVAL for
 * an invalid value.
 */
HT_API void ht_term_i64(ht_term *t, int64_t v);
HT_API void ht_term_u64(ht_term *t, uint64_t v);
/**
 * Appends a float.  NaN and infinity are invalid, because Erlang has neither.
 */
HT_API void ht_term_f64(ht_term *t, double v);
/** Appends the atom true or false. */
HT_API void ht_term_bool(ht_term *t, bool v);
/** Appends an atom.  name must be UTF-8 with at most 255 characters. */
HT_API void ht_term_atom(ht_term *t, const char *name);
/** Like ht_term_atom(), but `name` is `len` bytes long and need not be
 * NUL-terminated. */
HT_API void ht_term_atomn(ht_term *t, const char *name, size_t len);
/** Appends an Erlang binary that holds the len bytes at `data`. */
HT_API void ht_term_binary(ht_term *t, const void *data, size_t len);
/**
 * Appends the pid of a Hardtack actor or an Erlang process.  Sets t->err to
 * HT_EINVAL if this node does not speak Erlang's distribution protocol, or if
 * `ref` has no pid.  Other kinds of actor have no pid, and neither does a ref
 * from ht_find() that only represents the registered name of an Erlang process.
 */
HT_API void ht_term_ref(ht_term *t, ht_node *node, ht_ref ref);
/** Appends an already encoded term, as returned by ht_term_read_raw(). */
HT_API void ht_term_raw(ht_term *t, ht_bytes term);
/** Starts a tuple of `count` elements, which you must append next. */
HT_API void ht_term_tuple(ht_term *t, size_t count);
/** Starts a map with `count` entries.  Append a key and then a value for each
 * entry.  The keys must be distinct. */
HT_API void ht_term_map(ht_term *t, size_t count);
/** Starts a list of `count` elements.  Append them next, and then call
 * ht_term_nil(), even if count is 0. */
HT_API void ht_term_list(ht_term *t, size_t count);
/** Appends the empty list, [], which also ends every proper list. */
HT_API void ht_term_nil(ht_term *t);

/**
 * Parses a term written in Erlang syntax, and appends it.  For example:
 *
 *   5   -1.5e3   1_000   16#ff   $a   ok   'Elixir.Cart'   "characters"
 *   <<"text">>   <<1, 2>>   {a, b}   [a, b | c]   #{key => value}
 *
 * The term may be followed by a full stop.  `text` must be UTF-8, and a string
 * inside a binary is encoded as UTF-8 even without /utf8.  Funs are not
 * supported, nor are sizes and other type specifiers in binaries.
 *
 * Returns NULL on success.  On failure, sets t->err and returns a pointer to
 * the position in `text` where parsing failed.
 */
HT_API const char *ht_term_parse(ht_term *t, const char *text);
/**
 * Like ht_term_parse(), but substitutes the arguments for these placeholders:
 *
 *   %d %ld %lld %u %lu %llu %zu  an integer, of the type that printf() expects
 *   %f  a float, from a double
 *   %a  an atom, from a const char *
 *   %s  a binary, from a const char *
 *   %b  a binary, from a const void * and a size_t
 *   %r  a pid, from an ht_node * and an ht_ref
 *   %t  an encoded term, from an ht_bytes, as for ht_term_raw()
 */
HT_API void ht_term_format(ht_term *t, const char *format, ...);

/* ---- sending ------------------------------------------------------------ */

/* The sending functions always free the term, even on error.  They return
 * t->err if it is set.  They return HT_EINVAL if t is not exactly one complete
 * term, or if it contains a pid that is not valid for its Erlang node.  Their
 * other errors are those of ht_cast(), ht_call_async() or ht_call_wait().  If
 * the receiver is a Hardtack actor, it gets the term as if an Erlang process
 * had sent it. */

/** Sends a term as a plain message, like `Pid ! Term` in Erlang, and frees t.
 */
HT_API HT_MUSTUSE ht_err ht_term_send(ht_node *node, ht_ref to, ht_term *t);
/** Sends a term like gen_server:cast(Pid, Term) in Erlang, and frees t. */
HT_API HT_MUSTUSE ht_err ht_term_cast(ht_node *node, ht_ref to, ht_term *t);
/**
 * Makes a call like gen_server:call(Pid, Term) in Erlang, and frees t.  The
 * reply is passed to on_reply, as in ht_call_async().  A reply of {error,
 * Reason} is reported as HT_EFAILED.
 */
HT_API HT_MUSTUSE ht_err ht_term_call_async(ht_actor *self,
                                            ht_ref to,
                                            ht_term *t,
                                            uint32_t timeout_ms,
                                            ht_reply_fn on_reply,
                                            void *arg);
/** Like ht_term_call_async(), but blocks until the reply arrives, as
 * ht_call_wait() does.  Free *ret_reply with ht_reply_fini(). */
HT_API HT_MUSTUSE ht_err ht_term_call_wait(ht_node *node,
                                           ht_ref to,
                                           ht_term *t,
                                           uint32_t timeout_ms,
                                           ht_reply *ret_reply);
/**
 * Converts a term into a message, and frees t.  You can then pass the message's
 * method name (ht_msg_variant()) and arguments (ht_msg_args()) to any sending
 * function, for example to reach a name, a group or an entity.  Free the
 * message with ht_msg_free().
 */
HT_API HT_MUSTUSE ht_err ht_term_message(ht_term *t, ht_msg **ret_msg);
/**
 * Replies to a call with exactly this term, and frees t.  If the term is
 * invalid, the call fails with HT_EFAILED.  Otherwise, the errors are those of
 * ht_reply_ok().
 */
HT_API ht_err ht_term_reply(ht_actor *self, ht_call call, ht_term *t);

/* ---- reading ------------------------------------------------------------ */

/**
 * A cursor for decoding terms.  It is safe to use on untrusted input.  It
 * copies nothing, so the encoded terms must stay valid while you use the reader
 * or any bytes it has returned.  If you copy a reader, the copy advances
 * independently.  You may read `err`; the other fields are private.
 */
typedef struct ht_term_reader {
    const uint8_t *data;
    size_t len;
    size_t at;
    ht_err err;
    uint32_t string;
    bool is_reply;
} ht_term_reader;

/**
 * Returns a reader for the arguments of a message that was sent as an Erlang
 * term.  For example, {add, 10, 5} arrives with "add" as its method name
 * (ht_msg_variant()), and 10 and 5 as its arguments.  If the term is neither an
 * atom nor a tuple that starts with an atom, the method name is "" and the
 * whole term is the only argument.  The reader's `err` is HT_EARGS if the
 * arguments are not Erlang terms.
 */
HT_API ht_term_reader ht_term_args(const ht_msg *msg);
/**
 * Returns a reader for the whole term in a reply, such as {ok, 15}.  The
 * reader's `err` is set to the reply's error if the call failed, or to
 * HT_EPROTO if the reply is not an Erlang term.  The read functions also report
 * HT_EPROTO instead of HT_EARGS, which would say that the call has not run.
 */
HT_API ht_term_reader ht_term_of_reply(const ht_reply *reply);
/**
 * Returns a reader for encoded terms, such as the data and len of an ht_term.
 */
HT_API ht_term_reader ht_term_of_bytes(const void *data, size_t len);

/** The type of an Erlang term. */
typedef enum ht_term_kind {
    /* No term can be read: the reader is at the end or has failed, or the input
     * is malformed. */
    HT_TERM_NONE = 0,
    HT_TERM_INTEGER,
    HT_TERM_FLOAT,
    HT_TERM_ATOM,
    HT_TERM_BINARY,
    HT_TERM_TUPLE,
    HT_TERM_NIL,
    /* A non-empty list.  Erlang "strings" are lists too. */
    HT_TERM_LIST,
    HT_TERM_MAP,
    HT_TERM_PID,
    HT_TERM_REFERENCE,
    /* An Erlang port, fun, bitstring or native record.  ht_term_read_raw() can
     * skip these, and all but a record can be passed on. */
    HT_TERM_OTHER,
} ht_term_kind;
/** Returns the type of the next value without consuming it. */
HT_API ht_term_kind ht_term_peek(const ht_term_reader *r);

/**
 * These functions read the next value as an integer.  Like all the read
 * functions, they return zero on error, and set r->err to HT_EARGS if the value
 * has the wrong type or is out of range.
 */
HT_API int64_t ht_term_read_i64(ht_term_reader *r);
HT_API uint64_t ht_term_read_u64(ht_term_reader *r);
/** Reads a float or an integer, and returns it as a double. */
HT_API double ht_term_read_f64(ht_term_reader *r);
/** Reads the atom true or false. */
HT_API bool ht_term_read_bool(ht_term_reader *r);
/** Reads an atom and returns its name, which is valid UTF-8 and is not
 * NUL-terminated. */
HT_API ht_bytes ht_term_read_atom(ht_term_reader *r);
/** Reads a binary.  The result points into the reader's input. */
HT_API ht_bytes ht_term_read_binary(ht_term_reader *r);
/**
 * Reads a pid and returns it as a ref.  The pid's node need not be connected.
 */
HT_API ht_ref ht_term_read_ref(ht_term_reader *r, ht_node *node);
/** Reads the header of a tuple, and returns how many elements follow. */
HT_API size_t ht_term_read_tuple(ht_term_reader *r);
/** Reads the header of a map, and returns how many key-value pairs follow.  The
 * pairs are in no particular order. */
HT_API size_t ht_term_read_map(ht_term_reader *r);
/** Reads the header of a list, and returns how many elements follow.  Call
 * ht_term_read_nil() after the elements, even if there are none. */
HT_API size_t ht_term_read_list(ht_term_reader *r);
/** Reads the empty list, [], which also ends every proper list. */
HT_API void ht_term_read_nil(ht_term_reader *r);
/** Skips the next value, including everything nested in it, and returns its
 * encoded bytes. */
HT_API ht_bytes ht_term_read_raw(ht_term_reader *r);
/**
 * Reads the next value and formats it in Erlang syntax.  The text written to
 * buf is NUL-terminated, with control characters escaped.  Returns false if it
 * was truncated or an error occurred.  ht_term_parse() can read the text back,
 * unless it contains a pid, a reference or an HT_TERM_OTHER.
 */
HT_API bool ht_term_read_text(ht_term_reader *r, char *buf, size_t size);
/** If the next value is the atom `name`, consumes it and returns true.
 * Otherwise returns false and consumes nothing.  It never sets r->err. */
HT_API bool ht_term_match_atom(ht_term_reader *r, const char *name);
/** Finishes reading.  Returns the reader's first error if there was one,
 * HT_EARGS if any values remain unread, or HT_OK otherwise. */
HT_API HT_MUSTUSE ht_err ht_term_read_end(ht_term_reader *r);

/* ---- nodes -------------------------------------------------------------- */

/**
 * Sets *ret_is to true if the node `name` ("name@host") is an Erlang node, and
 * to false otherwise.  Check this before you forward a message from an
 * untrusted client.  Forwarding to an Erlang node is dangerous, because a
 * client that can choose the receiving process can make that node run any
 * function.
 *
 * Returns HT_ENOCONN if the node is not connected and might be an Erlang node;
 * *ret_is is still written in that case.  May be called from any thread.
 */
HT_API ht_err ht_peer_is_erlang(ht_node *node, const char *name, bool *ret_is);

/**
 * Tells ht_atom_reserve() who chose a method name that is about to be sent to
 * an Erlang node.
 *
 * The Erlang node turns every method name that it receives into an atom (an
 * interned string).  It never frees atoms, and crashes if it has too many.  To
 * protect it, this node limits the number of distinct names that it sends
 * during its lifetime.  Each source has its own quota, so that web clients
 * cannot use up the program's share.
 */
typedef enum ht_atom_source {
    /* The name was chosen by the program or its configuration.  The quota is
     * 65,536 distinct atoms. */
    HT_ATOM_PROGRAM,
    /* The name was chosen by a logged-in client.  All such clients share a
     * quota of 16,384 distinct atoms. */
    HT_ATOM_USER,
    /* The name was chosen by a client that has not logged in.  All such clients
     * share a quota of 4,096 distinct atoms. */
    HT_ATOM_STRANGER,
} ht_atom_source;
/**
 * Charges a name against the quota for `source`, before it is sent to an Erlang
 * node as an atom.  An Erlang node crashes if it has too many atoms, so each
 * kind of sender may introduce only a limited number.
 *
 * An atom is charged only once, after which anyone may send it.  Call this
 * function before you send a method name chosen by a client; otherwise the atom
 * is charged to HT_ATOM_PROGRAM.  Does nothing if this node does not speak the
 * Erlang protocol.  May be called from any thread.
 *
 * Returns HT_OK, HT_EBUSY if the quota is used up, HT_EINVAL or HT_ENOMEM.
 */
HT_API ht_err ht_atom_reserve(ht_node *node,
                              const char *atom,
                              ht_atom_source source);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_TERM_H */
