/* SPDX-License-Identifier: Apache-2.0 */
/* caf.cc - the calls and casts of bench/link.c between two nodes of the C++
 * Actor Framework 0.17.
 *
 *   caf PORT serve
 *   caf PORT rpc SIZE SECONDS CALLERS
 *   caf PORT cast SIZE SECONDS
 */
#include <caf/all.hpp>
#include <caf/io/all.hpp>

#include "bench/measure.h"

using namespace caf;

static std::string payload;
static std::vector<uint32_t> samples;

static behavior server()
{
    static uint64_t count;

    return {[](put_atom, const std::string &) { count++; },
            [](get_atom) { return count; },
            [](std::string &text) { return std::move(text); }};
}

static void call(event_based_actor *self, const actor &to, uint64_t end)
{
    uint64_t sent = now_ns();

    if (sent < end) {
        self->request(to, infinite, payload).then([=](const std::string &) {
            samples.push_back((uint32_t)(now_ns() - sent));
            call(self, to, end);
        });
    }
}

static void
rpc(scoped_actor &self, const actor &to, double seconds, int callers)
{
    uint64_t end = now_ns() + (uint64_t)(seconds * 1e9);

    for (int i = 0; i < callers; i++) {
        self->spawn(call, to, end);
    }
    self->await_all_other_actors_done();
    printf("p50_us=%.2f calls_s=%.0f\n",
           percentile(samples.data(), samples.size(), 0.5),
           (double)samples.size() / seconds);
}

static void cast(scoped_actor &self, const actor &to, double seconds)
{
    uint64_t began = now_ns(), sent = 0, got = 0;

    while ((double)(now_ns() - began) < seconds * 1e9) {
        for (size_t i = 0; i < burst_of(payload.size()); i++, sent++) {
            anon_send(to, put_atom::value, payload);
        }
        self->request(to, infinite, get_atom::value)
            .receive([&](uint64_t count) { got = count; }, [](error &) {});
        if (got != sent) {
            fputs("caf: casts are missing\n", stderr);
            _exit(1);
        }
    }
    printf("msgs_s=%.0f\n", (double)sent * 1e9 / (double)(now_ns() - began));
}

int main(int argc, char **argv)
{
    actor_system_config config;

    if (argc != 3 && argc != 5 && argc != 6) {
        return 2;
    }
    /* One scheduler, as in link.c; so the callers can share the samples. */
    config.load<io::middleman>().set("scheduler.max-threads", 1);
    actor_system system{config};
    scoped_actor self{system};
    auto port = (uint16_t)atoi(argv[1]);

    /* bench/run holds the port, so the server needs SO_REUSEADDR. */
    if (argc == 3 && system.middleman().publish(system.spawn(server), port,
                                                "127.0.0.1", true)) {
        fputs("ready\n", stderr);
        pause();
    }
    auto to = system.middleman().remote_actor("127.0.0.1", port);

    if (argc == 3 || !to) {
        return 1;
    }
    payload.resize((size_t)atol(argv[3]));
    if (argc == 6) {
        rpc(self, *to, atof(argv[4]), atoi(argv[5]));
    } else {
        cast(self, *to, atof(argv[4]));
    }
    return 0;
}
