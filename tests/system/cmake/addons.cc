// SPDX-License-Identifier: Apache-2.0
// Calls an entity on a node with parts, and needs each shared library.
#include <fstream>
#include <hardtack/gateway.h>
#include <hardtack/postgres.h>
#include <sys/stat.h>

#include "notes.hpp"

int main()
{
    umask(077);
    std::ofstream("cookie") << "a-cookie-for-this-test\n";
    std::ofstream("a.conf")
        << "[node]\nname = a\nadmin_socket = a.sock\n"
           "[security]\ncookie_file = cookie\nweak_cookie = yes\n";
    ht::node node("a.conf", {&ht_gateway_part});
    Notes__Note note = NOTES__NOTE__INIT;
    ht_entity_config alone = {};
    ht_entity_type type = {};
    ht::dest to = "note/a";
    char *text = nullptr;

    type.actor.name = "stored";
    alone.alone = true;
    ht::check(ht_entity_start(node, &alone));
    node.host<Notes>("note", service, notes__note__descriptor);
    note.text = const_cast<char *>("hello");
    to.timeout_ms = HT_INFINITE;
    const auto answer = ht::stub(node, to, notes__notes__descriptor)
                            .call(notes__notes__put, note);

    ht::check(ht_message_json(answer.get(), &text));
    return std::string(text) != R"({"text":"hello"})" ||
           ht_entity_postgres(node, "host=/dev/null", &type) != HT_ENOCONN;
}
