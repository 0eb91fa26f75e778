# SPDX-License-Identifier: Apache-2.0
"""Reflection, judged by protobuf's library and compared with what protoc makes of the same .proto files."""
import glob
import os
import subprocess

from google.protobuf import descriptor_pb2, message_factory
from grpc_harness import HERE, Client, bearer, compile_protos, plugin, pool_of, start
from harness import LIMIT_S, ROOT, Skipped, equal, scenario, until
from message_scenarios import build_holder

GRPC_PROTOS = "/usr/share/grpc-proto"
OWN = {"grpc.health.v1.Health": "grpc/health/v1/health.proto",
       "grpc.reflection.v1.ServerReflection": "grpc/reflection/v1/reflection.proto",
       "grpc.reflection.v1alpha.ServerReflection": "grpc/reflection/v1alpha/reflection.proto"}
SHAPES = ["-I" + HERE + "/shapes", f"-I{ROOT}/tests/system/json", "shapes.proto"]
NOT_FOUND = 5


def build_shapes(scene):
    if not os.path.isdir("/usr/include/google/protobuf"):
        raise Skipped("needs libprotobuf-dev")
    files = [file.name for file in compile_protos(*SHAPES)]
    subprocess.run(["protoc", *SHAPES[:2], "-I/usr/include", f"--plugin={ROOT}/cmake/protoc-gen-hardtack",
                    "--hardtack_out=" + scene.dir, *files], check=True)
    subprocess.run(["cc", "-shared", "-fPIC", "-I.", f"-I{ROOT}/include", "-I" + scene.build, "-o", "shapes.so",
                    HERE + "/shapes/shapes.c", *glob.glob(scene.dir + "/**/*.c", recursive=True), "-lprotobuf-c"],
                   cwd=scene.dir, check=True)
    os.chmod(scene.path("shapes.so"), 0o700)
    return scene.path("shapes.so")


class Reflection:
    def __init__(self, node, version="v1"):
        if not os.path.isdir(GRPC_PROTOS) or not os.path.isdir("/usr/include/google/protobuf"):
            raise Skipped("needs grpc-proto and libprotobuf-dev")
        self.own = pool_of(compile_protos("-I" + GRPC_PROTOS, *OWN.values()))
        package = "grpc.reflection." + version
        self.request, response = (message_factory.GetMessageClass(self.own.FindMessageTypeByName(f"{package}.ServerReflection{n}"))
                                  for n in ("Request", "Response"))
        self.stub = Client(node).channel.stream_stream(f"/{package}.ServerReflection/ServerReflectionInfo",
                                                       self.request.SerializeToString, response.FromString)

    def ask(self, *questions, metadata=()):
        requests = [self.request(**question) for question in questions]
        answers = list(self.stub(iter(requests), metadata=metadata, timeout=LIMIT_S))
        equal([answer.original_request for answer in answers], requests)
        return answers

    def services(self, metadata=()):
        answer, = self.ask({"list_services": ""}, metadata=metadata)
        return {service.name for service in answer.list_services_response.service} - set(OWN)

    def files(self, symbol):
        answer, = self.ask({"file_containing_symbol": symbol})
        return [descriptor_pb2.FileDescriptorProto.FromString(data)
                for data in answer.file_descriptor_response.file_descriptor_proto]


def meaning(message, seen):
    """Everything about a message type that matters on the wire or in JSON."""
    if message.full_name in seen:
        return message.full_name
    seen.add(message.full_name)

    def of_field(f):
        return (f.name, f.number, f.type, f.is_repeated, f.is_required, f.json_name, f.has_presence, f.is_packed,
                f.containing_oneof and sorted(other.number for other in f.containing_oneof.fields),
                f.enum_type and (f.enum_type.full_name, f.enum_type.values[0].name,
                                 sorted((v.name, v.number) for v in f.enum_type.values)),
                f.message_type and meaning(f.message_type, seen))
    return (message.full_name, message.file.package, message.GetOptions().map_entry,
            [of_field(f) for f in sorted(message.fields, key=lambda f: f.number)])


def compare(reflection, original, method):
    ours = pool_of(reflection.files(method)).FindMethodByName(method)
    theirs = original.FindMethodByName(method)
    for side in ("input_type", "output_type"):
        equal(meaning(getattr(ours, side), set()), meaning(getattr(theirs, side), set()), method)


@scenario
def descriptors_mean_what_the_protos_do(scene):
    node = start(scene, "--load", build_shapes(scene), public="send shapes method=Echo, interop")
    for version in ("v1", "v1alpha"):
        reflection = Reflection(node, version)
        compare(reflection, pool_of(compile_protos(*SHAPES)), "shapes.Shapes.Echo")
        compare(reflection, reflection.own, f"grpc.reflection.{version}.ServerReflection.ServerReflectionInfo")
    compare(reflection, reflection.own, "grpc.health.v1.Health.Watch")
    streams = {method.name: (method.client_streaming, method.server_streaming)
               for name in (*OWN, "grpc.testing.TestService") for service in reflection.files(name)[0].service
               for method in service.method if method.client_streaming or method.server_streaming}
    equal(streams, {"Watch": (False, True), "ServerReflectionInfo": (True, True), "StreamingOutputCall": (False, True)})
    files = reflection.files("shapes.Tree.leaf")
    answers = reflection.ask(*({"file_by_filename": file.name} for file in files))
    equal([descriptor_pb2.FileDescriptorProto.FromString(a.file_descriptor_response.file_descriptor_proto[0])
           for a in answers], files)
    equal("google/protobuf/timestamp.proto" in {file.name for file in files}, True)
    hidden = reflection.ask(*({"file_containing_symbol": name} for name in (
        "shapes.Shapes.Hidden", "shapes.Secret", "grpc.testing.Probe", "hardtack.admin.Admin", "", ".")),
        {"file_by_filename": "nothing.proto"}, {"all_extension_numbers_of_type": "shapes.Secret"})
    equal({answer.error_response.error_code for answer in hidden}, {NOT_FOUND})
    equal(b"Secret" in b"".join(file.SerializeToString() for file in reflection.files("shapes.Shapes")), False)
    node.stop()


@scenario
def declared_types_come_with_an_any(scene):
    """Only b declares types, and its service reaches the Any through a type that the service of a has too."""
    holder = build_holder(scene)
    node = start(scene, "--load", holder, public="holder method=Echo, other")
    reflection = Reflection(node)
    equal(reflection.files("holder.Reason"), [])
    b = scene.node("b", "--load", holder + ":other,declare", "--connect", node.address())
    until("both are listed", lambda: reflection.services() == {"holder.Holder", "holder.Other"})
    ours = pool_of(reflection.files("holder.Reason"))
    theirs = pool_of(compile_protos(SHAPES[1], "holder.proto"))
    equal(*(meaning(pool.FindMessageTypeByName("holder.Reason"), set()) for pool in (ours, theirs)))
    b.stop()
    node.stop()

    os.remove(scene.path("key"))
    os.remove(scene.cookie)
    node = start(scene, "--load", holder + ":declare", public="holder method=Decode")
    equal((len(Reflection(node).files("holder.Packed")), Reflection(node).files("holder.Reason")), (1, []))
    node.stop()


@scenario
def only_what_the_caller_may_reach_is_listed(scene):
    rules = {"names": "inter*", "entity": "tally/{user}", "entities": "tal*", "groups": "group:pro*", "far": "fa*",
             "node": "b@test:calc*", "system": "hardtack.admin", "listener": "subscribe group:probes", "all": "*"}
    more = "".join(f"[clients {name}]\nclaim = is={name}\ntargets = {rule}\n" for name, rule in rules.items())
    node = start(scene, "--kv-directory", scene.path("kv"), "--kv-bootstrap", "--load", scene.plugin("entity"),
                 public="nobody", more=more)
    other = scene.node("b", "--load", plugin(scene) + ":far", "--load", scene.plugin("calculator"),
                       "--connect", node.address())
    node.sees(other)
    reflection = Reflection(node)

    def services(claim):
        token = scene.run("token", "issue", "--key-file", "key", "--user", "ada", "--claim", "is=" + claim).out.strip()
        return {name.split(".")[-1] for name in reflection.services([("authorization", "Bearer " + token)])}
    for claim, expected in (("names", {"TestService"}), ("entity", {"Tally"}), ("entities", {"Tally"}),
                            ("groups", {"Probe"}), ("far", {"Probe"}), ("node", {"Calculator"}), ("system", {"Admin"})):
        until(f"{claim} sees {expected}", lambda c=claim, e=expected: services(c) == e)
    everything = services("all")
    equal(({"TestService", "Probe", "Tally", "Calculator"} - everything, "Admin" in everything), (set(), False))
    equal(services("listener"), set())
    equal(reflection.services([("hardtack-target", "probe")]), set())
    equal(reflection.services([("authorization", bearer(scene, "bob"))]), set())
