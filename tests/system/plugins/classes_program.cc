/* SPDX-License-Identifier: Apache-2.0 */
/* classes_program - the actors of faulty_plugin.c in a program that uses
 * hardtack.hpp.  Its argument is a configuration file, which may be absent.  It
 * also offers the kind "typed", whose label shows the pid in its argument. */
#include <hardtack.hpp>
#include <hardtack/plugin.h>

extern "C" const ht_plugin ht_plugin_main;

static ht_err label_with_pid(ht_actor *, void *)
{
    ht::set_label(
        "pid " +
        std::to_string(
            ht::spawn_args<Hardtack__Ref>(hardtack__ref__descriptor)->pid));
    return HT_OK;
}

int main(int argc, char **argv)
{
    ht::node node = argc > 1 ? ht::node(argv[1]) : ht::node({&ht_entity_part});
    static ht_behavior typed = {};
    ht_kind_spec kind = {};

    typed.init = ht::guard<label_with_pid>;
    kind.name = "typed";
    kind.actor.behavior = &typed;
    ht::check(ht_kind_add(node, &kind));
    ht::check(ht_plugin_main.start(node, ""));
    node.run();
}
