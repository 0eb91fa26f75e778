# SPDX-License-Identifier: Apache-2.0
"""A team's own .proto files: services with very many types, and the manual's ways out for names that do not compile."""
import re
import subprocess

from harness import LIMIT_S, ROOT, Failed, contains, equal, named_scenario, scenario, until, web

# ---- the limit on types


def configured(scene, name, sections, *args):
    return scene.node(name, *args, config=scene.write(name + ".conf", f"[security]\ncookie_file = {scene.make_cookie()}\n{sections}"))


def start(scene, section, types):
    place = "path" if section == "plugin" else "plugin"
    node = configured(scene, "a", "[gateway]\nport = any\npublic = large, huge/*\n[entities]\nalone = yes\n"
                                  f"[{section} types]\n{place} = {scene.plugin('types')}\nargs = {types}\n")
    until("the entities have a host", lambda: node.run("call", "huge/x", "Do0", "--text", "", code=None).code == 0)
    return node


@named_scenario("the_largest_service_is_called", "plugin")
@named_scenario("the_largest_service_is_called_in_a_subprocess", "subprocess")
def largest_service(scene, section):
    node = start(scene, section, 4096)
    for target in "large", "huge/x":
        equal(node.run("call", target, "Do4095", "{}").out.strip(), "{}")
        status, _, body = web.call(node.gateway, target + "/Do4095", {})
        equal((status, body), (200, {}))


@named_scenario("too_many_types_are_named", "plugin")
@named_scenario("too_many_types_are_named_in_a_subprocess", "subprocess")
def too_many_types(scene, section):
    node = start(scene, section, 4097)
    for target in "large", "huge/x":
        contains(node.run("call", target, "Do0", "{}", code=1).err, "it uses more than 4096 types")
        status, _, body = web.call(node.gateway, target + "/Do0", {})
        equal(status, 413)
        contains(str(body), "too many types")
    contains(node.run("spawn", "vast", "{}", code=1).err, "it uses more than 4096 types")


@scenario
def too_many_types_are_named_without_a_link_to_the_host(scene):
    member = configured(scene, "m", "[kv]\ndirectory = kv\nmembers = m@test\n")
    scene.node("host", "--connect", member.address(), "--load", scene.plugin("types") + ":4097")
    client = scene.node("client", "--connect", member.address())
    until("the error arrives", lambda: "more than 4096 types" in client.run("call", "huge/x", "Do0", "{}", code=1).err)
    equal(list(client.peers()), [member.full])


# ---- names

def run(scene, *command):
    done = subprocess.run(list(map(str, command)), cwd=scene.dir, capture_output=True, text=True, timeout=10 * LIMIT_S, check=False)
    if done.returncode != 0:
        raise Failed(done.stderr)


def generate(scene, text):
    scene.write("notes.proto", 'syntax = "proto3";\n' + text)
    run(scene, "protoc", f"--plugin={ROOT}/cmake/protoc-gen-hardtack", "--hardtack_out=.", "notes.proto")


def in_manual(page, pattern):
    return re.search(pattern, (ROOT / "docs" / page).read_text(), re.DOTALL)[1]


@scenario
def methods_are_keywords_of_cpp(scene):
    """The manual of 0.13.0 told programs to rename such members with macros.  Those must do no harm."""
    generate(scene, "service Notes { rpc Delete(Id) returns (Id); rpc Export(Id) returns (Id); } message Id { int32 id = 1; }")
    scene.write("main.cc", """#include <hardtack.hpp>
#define delete delete_
#include "notes.pb-c.h"
#undef delete
struct Shelf { void drop(const Id &in, ht::reply<Id> reply) { reply(in); } };
int main() {
    Notes_Service service = {NOTES__BASE_INIT};
    service.delete_ = service.export_ = ht::method<&Shelf::drop>;
    return &notes__delete == &notes__export;
}""")
    run(scene, "c++", "-std=c++17", "-fsyntax-only", f"-I{ROOT}/include", f"-I{scene.build}", "main.cc")


@scenario
def fields_are_called_base_and_linux(scene):
    option = in_manual("services.md", r"`(option \(pb_c_msg\).*?)`")
    generate(scene, f'import "protobuf-c/protobuf-c.proto"; message Image {{ {option} string base = 1; bool linux = 2; bool unix = 3; }}')
    run(scene, "cc", "-fsyntax-only", *in_manual("services.md", r"`(-Ulinux.*?)`").split(), "notes.pb-c.c")
