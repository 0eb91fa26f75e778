// SPDX-License-Identifier: Apache-2.0
/* carried_program - a subprocess for tests/python/test_upgrades.py.  It has a
 * carried C++ class, which it spawns once and also offers as the kind
 * "counter". */
#include <hardtack.hpp>
#include <hardtack/kv.h>

#include "tests/message/classes.pb-c.h"

namespace
{

struct Counter {
    static constexpr ht::carried carried{"counter", 3};

    Counter()
        : value(
              ht::spawn_args<Classes__Count>(classes__count__descriptor)->value)
    {
    }
    explicit Counter(int start) : value(start)
    {
    }
    Counter(const ht_saved &saved, ht_reader &in)
        : value(ht_read_i32(&in) + 100 * static_cast<int>(saved.version))
    {
    }
    void save(ht_args &out) const
    {
        ht_args_i32(&out, value);
    }

    /* The order "global" takes a global name.  Any other names a kind, which is
     * spawned with the count. */
    void add(const Classes__Order &in, ht::reply<Classes__Count> reply)
    {
        Classes__Count count = CLASSES__COUNT__INIT;

        count.value = ++value;
        if (std::strcmp(in.what, "global") == 0) {
            ht::check(ht_register_global(ht_actor_node(ht_current()),
                                         "eu/west/boss", ht_self(ht_current()),
                                         nullptr));
        } else if (in.what[0] != '\0') {
            ht::spawn_on(ht_actor_node(ht_current()), {in.what, count});
        }
        reply(count);
    }

    int value;
};

} // namespace

int main()
{
    Classes__Counter_Service service = {};
    const ProtobufCService base = CLASSES__COUNTER__BASE_INIT;
    ht_actor_spec spec = {};
    ht_kind_spec kind = {};
    ht::node node;

    service.base = base;
    service.add = ht::method<&Counter::add>;
    spec.name = "counter";
    spec.waits = true;
    node.spawn<Counter>(spec, service, 10);
    kind.actor.waits = true;
    node.offer<Counter>("counter", service, kind);
    node.run();
}
