/* SPDX-License-Identifier: Apache-2.0 */
/* local.cc - the workloads of bench/local.c in the C++ Actor Framework 0.17.
 *
 *   local pingpong SECONDS | ring SECONDS TOKENS | fanin SECONDS SENDERS
 *   local idle COUNT
 */
#include <caf/all.hpp>

#include "bench/measure.h"

using namespace caf;

struct token {
    uint64_t hops;
    uint8_t rest[56];
};
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(token)

static uint64_t end_ns;

static behavior member(event_based_actor *self, const actor &next)
{
    return {[=](token t) {
        t.hops++;
        self->send(next, t);
    }};
}

/* Looks at the clock at each so many tokens, and sends them home at the end. */
static behavior first(event_based_actor *self, const actor &home, unsigned look)
{
    return {[=](const actor &next) {
        self->become([=](token t) {
            if (t.hops++ % look == 0 && now_ns() >= end_ns) {
                self->send(home, t.hops);
            } else {
                self->send(next, t);
            }
        });
    }};
}

static double sum_of(scoped_actor &self, int count)
{
    uint64_t sum = 0;

    while (count-- > 0) {
        self->receive([&](uint64_t n) { sum += n; });
    }
    return (double)sum;
}

/* Returns the time of a hop. */
static double ring(scoped_actor &self, int size, int tokens)
{
    actor head = self->spawn(first, actor{self}, size == 2 ? 128u : 1u),
          next = head;

    for (int i = 1; i < size; i++) {
        next = self->spawn(member, next);
    }
    self->send(head, next);
    uint64_t began = now_ns();

    for (int i = 0; i < tokens; i++) {
        self->send(head, token{});
    }
    double hops = sum_of(self, tokens);

    return (double)(now_ns() - began) / hops;
}

static behavior sink()
{
    static uint64_t count;

    return {[](const token &) { count++; }, [](get_atom) { return count; }};
}

/* Mailboxes have no limit, so it waits for the sink after each burst. */
static void
send_some(event_based_actor *self, const actor &to, const actor &home)
{
    for (int i = 0; i < 1024; i++) {
        self->send(to, token{});
    }
    self->request(to, infinite, get_atom::value).then([=](uint64_t count) {
        if (now_ns() < end_ns) {
            send_some(self, to, home);
        } else {
            self->send(home, count);
        }
    });
}

static void fanin(scoped_actor &self, int senders)
{
    actor to = self->spawn(sink);
    uint64_t began = now_ns();

    for (int i = 0; i < senders; i++) {
        self->spawn(send_some, to, actor{self});
    }
    sum_of(self, senders);
    self->send(to, get_atom::value);
    double count = sum_of(self, 1);

    printf("msgs_s=%.0f\n", count * 1e9 / (double)(now_ns() - began));
}

static void idle(scoped_actor &self, size_t count)
{
    std::vector<actor> all(count);
    long before = resident(getpid());
    uint64_t began = now_ns();

    for (actor &one : all) {
        one = self->spawn(sink);
    }
    printf("start_s=%.3f bytes_actor=%.0f\n", (double)(now_ns() - began) / 1e9,
           (double)(resident(getpid()) - before) / (double)count);
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        return 2;
    }
    actor_system_config config;

    config.set("scheduler.max-threads", std::thread::hardware_concurrency());
    actor_system system{config};
    scoped_actor self{system};
    std::string what = argv[1];
    int n = atoi(argv[argc - 1]);

    end_ns = now_ns() + (uint64_t)(atof(argv[2]) * 1e9);
    if (what == "pingpong") {
        printf("round_ns=%.1f\n", 2 * ring(self, 2, 1));
    } else if (what == "ring") {
        printf("hop_ns=%.1f\n", ring(self, 1000, n));
    } else if (what == "fanin") {
        fanin(self, n);
    } else if (what == "idle") {
        idle(self, (size_t)n);
    }
    fflush(stdout);
    _exit(0); /* the members of a ring keep each other alive */
}
