# SPDX-License-Identifier: Apache-2.0
"""A team's own .proto files: services with very many types."""
from harness import contains, equal, named_scenario, scenario, until, web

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
