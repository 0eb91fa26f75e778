/* SPDX-License-Identifier: Apache-2.0 */
/* work.c - the calls and casts of bench/link.c and bench/traffic.c between two
 * processes that use a message library.
 *
 *   PROGRAM PORT serve
 *   PROGRAM PORT rpc SIZE SECONDS CALLERS
 *   PROGRAM PORT cast SIZE SECONDS
 *   PROGRAM PORT bytes|typed SENDERS RECEIVERS SECONDS
 *
 * Such a library has no actors, so a message carries the numbers of its sender
 * and its receiver.  One thread plays all of them over one connection, which is
 * the cheapest way for the library.  The messages and their checks are those of
 * Hardtack's programs. */
#include <string.h>

#include "bench/measure.h"
#include "bench/messaging/library.h"
#include "bench/traffic.pb-c.h"

#define ACTORS_MAX 64
#define ITEMS      5
#define TURN       256 /* A sender reads the clock after so many casts. */
#define WARMING_NS 200000000u

/* The first byte of a message says what it is. */
enum kind {
    KIND_CALL,  /* The server sends it back. */
    KIND_CAST,  /* Its last byte repeats its number. */
    KIND_ORDER, /* The receiver's byte and an encoded order follow. */
    KIND_COUNT, /* The server answers with the number of correct casts. */
};

#define ORDER_OFFSET 2

/* All messages but the orders begin with this. */
struct header {
    uint8_t kind, receiver, sender;
    /* A call has the time of its start here.  A cast has the number of its
     * sender's earlier casts to that receiver. */
    uint64_t number;
};

void require(bool condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "this has failed: %s\n", what);
        _exit(1);
    }
}

static struct header header_of(const uint8_t *bytes, size_t len)
{
    struct header header;

    require(len >= sizeof(header), "the size of a message");
    memcpy(&header, bytes, sizeof(header));
    return header;
}

/* ---- the server --------------------------------------------------------- */

static uint64_t correct_casts;

static void count(unsigned receiver, unsigned sender, uint64_t number)
{
    static uint64_t expected[ACTORS_MAX][ACTORS_MAX];

    if (receiver < ACTORS_MAX && sender < ACTORS_MAX &&
        expected[receiver][sender]++ == number) {
        correct_casts++;
    }
}

static void receive_cast(const uint8_t *bytes, size_t len)
{
    struct header header = header_of(bytes, len);

    if (bytes[len - 1] == header.number % 251) {
        count(header.receiver, header.sender, header.number);
    }
}

static void receive_order(const uint8_t *bytes, size_t len)
{
    Traffic__Order *order =
        traffic__order__unpack(NULL, len - ORDER_OFFSET, bytes + ORDER_OFFSET);

    if (order != NULL && order->n_items == ITEMS) {
        count(bytes[1], order->sender, order->number);
    }
    traffic__order__free_unpacked(order, NULL);
}

static void send_count(uint64_t number)
{
    struct header header = {.kind = KIND_COUNT, .number = number};

    library_send(&header, sizeof(header));
}

static bool on_request(const uint8_t *bytes, size_t len)
{
    require(len >= ORDER_OFFSET, "the size of a message");
    switch ((enum kind)bytes[0]) {
    case KIND_CALL:
        library_send(bytes, len);
        break;
    case KIND_CAST:
        receive_cast(bytes, len);
        break;
    case KIND_ORDER:
        receive_order(bytes, len);
        break;
    case KIND_COUNT:
        send_count(correct_casts);
        break;
    }
    return false;
}

/* ---- the client's calls ------------------------------------------------- */

static struct {
    size_t size;
    uint64_t start_ns, end_ns; /* Only calls between these times count. */
    unsigned callers;          /* that have not finished */
    size_t answered;
    uint32_t samples[SAMPLES_MAX];
} calls;

static uint64_t counted; /* the server's last answer to KIND_COUNT */

/* The first calls and the later ones may come from different threads, so each
 * has its own buffer. */
static void call(uint8_t *buffer)
{
    struct header header = {.kind = KIND_CALL, .number = now_ns()};

    memcpy(buffer, &header, sizeof(header));
    library_send(buffer, calls.size);
}

static bool on_answer(const uint8_t *bytes, size_t len)
{
    static uint8_t buffer[MESSAGE_BYTES_MAX];
    struct header header = header_of(bytes, len);
    uint64_t now = now_ns();

    if (header.kind == KIND_COUNT) {
        counted = header.number;
        return true;
    }
    require(len == calls.size &&
                memcmp(bytes + sizeof(header), buffer + sizeof(header),
                       len - sizeof(header)) == 0,
            "the answer to a call");
    if (header.number >= calls.start_ns) {
        calls.samples[calls.answered++ % SAMPLES_MAX] =
            (uint32_t)(now - header.number);
    }
    if (now >= calls.end_ns) {
        return --calls.callers == 0;
    }
    call(buffer);
    return false;
}

static void measure_calls(size_t size, double seconds, unsigned callers)
{
    static uint8_t buffer[MESSAGE_BYTES_MAX];
    size_t kept;

    calls.size = size;
    calls.callers = callers;
    calls.start_ns = now_ns() + WARMING_NS;
    calls.end_ns = calls.start_ns + (uint64_t)(seconds * 1e9);
    for (unsigned i = 0; i < callers; i++) {
        call(buffer);
    }
    library_wait();
    kept = calls.answered < SAMPLES_MAX ? calls.answered : SAMPLES_MAX;
    printf("p50_us=%.2f calls_s=%.0f\n", percentile(calls.samples, kept, 0.5),
           (double)calls.answered / seconds);
}

/* ---- the client's casts ------------------------------------------------- */

struct traffic {
    bool is_typed;
    size_t size; /* of a cast that is not typed */
    unsigned senders, receivers;
};

static void send_cast(const struct header *header, size_t size)
{
    static uint8_t buffer[MESSAGE_BYTES_MAX];

    memcpy(buffer, header, sizeof(*header));
    buffer[size - 1] = (uint8_t)(header->number % 251);
    library_send(buffer, size);
}

/* The order is the one of place_order() in bench/traffic.c.  It always fits
 * into the buffer, so the library is spared a pass to find its size. */
static void send_order(const struct header *header)
{
    static char article[] = "BISCUIT-042", customer[] = "purser@example.org",
                remark[] = "Deliver it before we sail.";
    static uint8_t buffer[MESSAGE_BYTES_MAX] = {KIND_ORDER};
    Traffic__Order order = TRAFFIC__ORDER__INIT;
    Traffic__Item item = TRAFFIC__ITEM__INIT;
    Traffic__Item *items[ITEMS] = {&item, &item, &item, &item, &item};
    size_t len;

    item.article = article;
    item.count = 12;
    item.price = 2.45;
    order.sender = header->sender;
    order.number = header->number;
    order.customer = customer;
    order.n_items = ITEMS;
    order.items = items;
    order.remark = remark;
    buffer[1] = header->receiver;
    len = traffic__order__pack(&order, buffer + ORDER_OFFSET);
    library_send(buffer, ORDER_OFFSET + len);
}

/* Each sender casts once to each receiver. */
static void send_pass(const struct traffic *traffic, uint64_t number)
{
    struct header header = {.kind = KIND_CAST, .number = number};

    for (header.sender = 0; header.sender < traffic->senders; header.sender++) {
        for (header.receiver = 0; header.receiver < traffic->receivers;
             header.receiver++) {
            if (traffic->is_typed) {
                send_order(&header);
            } else {
                send_cast(&header, traffic->size);
            }
        }
    }
}

/* Returns when the server has handled all earlier messages. */
static uint64_t ask_count(void)
{
    send_count(0);
    library_wait();
    return counted;
}

static void measure_casts(const struct traffic *traffic, double seconds)
{
    unsigned pairs = traffic->senders * traffic->receivers;
    uint64_t began_ns = now_ns(), passes = 0;

    while ((double)(now_ns() - began_ns) < seconds * 1e9) {
        for (unsigned sent = 0; sent < TURN; sent += pairs) {
            send_pass(traffic, passes++);
        }
    }
    require(ask_count() == passes * pairs, "the count of the casts");
    printf("msgs_s=%.0f\n",
           (double)(passes * pairs) * 1e9 / (double)(now_ns() - began_ns));
}

/* ---- the command line --------------------------------------------------- */

static unsigned number_in(const char *word, size_t least, size_t most)
{
    unsigned long number = strtoul(word, NULL, 10);

    require(number >= least && number <= most, "the range of an argument");
    return (unsigned)number;
}

static size_t size_in(const char *word)
{
    return number_in(word, sizeof(struct header) + 1, MESSAGE_BYTES_MAX);
}

/* The first answer shows that the handshake is over. */
static void dial(const char *port)
{
    library_open(port, false, on_answer);
    (void)ask_count();
}

int main(int argc, char **argv)
{
    const char *work = argc > 2 ? argv[2] : "";
    struct traffic traffic = {.is_typed = strcmp(work, "typed") == 0,
                              .size = 64,
                              .senders = 1,
                              .receivers = 1};

    if (argc == 3 && strcmp(work, "serve") == 0) {
        library_open(argv[1], true, on_request);
        fputs("ready\n", stderr);
        library_wait();
    } else if (argc == 6 && strcmp(work, "rpc") == 0) {
        dial(argv[1]);
        measure_calls(size_in(argv[3]), atof(argv[4]),
                      number_in(argv[5], 1, UINT16_MAX));
    } else if (argc == 5 && strcmp(work, "cast") == 0) {
        traffic.size = size_in(argv[3]);
        dial(argv[1]);
        measure_casts(&traffic, atof(argv[4]));
    } else if (argc == 6 && (traffic.is_typed || strcmp(work, "bytes") == 0)) {
        traffic.senders = number_in(argv[3], 1, ACTORS_MAX);
        traffic.receivers = number_in(argv[4], 1, ACTORS_MAX);
        dial(argv[1]);
        measure_casts(&traffic, atof(argv[5]));
    } else {
        fprintf(stderr,
                "usage: %s PORT serve | rpc SIZE SECONDS CALLERS | cast SIZE "
                "SECONDS | bytes|typed SENDERS RECEIVERS SECONDS\n",
                argv[0]);
        return 2;
    }
    /* The library's threads still run, so its destructors must not. */
    fflush(stdout);
    _exit(0);
}
