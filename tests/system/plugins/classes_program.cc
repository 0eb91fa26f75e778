/* SPDX-License-Identifier: Apache-2.0 */
/* classes_program - the actors of faulty_plugin.c in a program that uses
 * hardtack.hpp.  Its argument is a configuration file, which may be absent. */
#include <hardtack.hpp>
#include <hardtack/plugin.h>

extern "C" const ht_plugin ht_plugin_main;

int main(int argc, char **argv)
{
    ht::node node = argc > 1 ? ht::node(argv[1]) : ht::node({&ht_entity_part});

    ht::check(ht_plugin_main.start(node, ""));
    node.run();
}
