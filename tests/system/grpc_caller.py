# SPDX-License-Identifier: Apache-2.0
"""One call by grpcio, in a process of its own."""
import json
import subprocess
import sys

from harness import LIMIT_S, Failed, Skipped

PROGRAM = """
import json, sys
try:
    import grpc
except ImportError:
    sys.exit(77)
address, method, metadata, limit = json.loads(sys.argv[1])
with grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
    try:
        channel.unary_unary(method)(b"", metadata=list(metadata.items()), timeout=limit)
        print("OK")
    except grpc.RpcError as error:
        print(error.code().name, error.details())
"""


def grpc_call(node, method, metadata):
    """Sends an empty message.  Returns the name of the status, followed by its message."""
    arguments = json.dumps([f"127.0.0.1:{node.gateway}", method, metadata, LIMIT_S // 2])
    result = subprocess.run([sys.executable, "-c", PROGRAM, arguments], capture_output=True, text=True, check=False)
    if result.returncode == 77:
        raise Skipped("no grpcio")
    if result.returncode != 0:
        raise Failed(result.stderr)
    return result.stdout.strip()
