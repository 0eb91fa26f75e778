# SPDX-License-Identifier: Apache-2.0
"""A gateway behind a real nginx.  Clients differ by their loopback addresses."""
import base64
import http.client
import re
from urllib.parse import urljoin

from harness import LIMIT_S, contains, equal, named_scenario, proxy, until
from harness.web import Refused, WebSocket

ADA, BOB, EVE = "127.0.0.2", "127.0.0.3", "127.0.0.4"
TRUSTED = "trusted_proxies = 127.0.0.1\n"
X_FORWARDED_FOR = "proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;"
FORWARDED = 'proxy_set_header Forwarded "$http_forwarded, for=$remote_addr";'
# So slow that any client reaches the limit, even on a busy machine.
SLOW = "messages_per_second = 1\nmessages_burst = 3\n"

NGINX = """
map $http_upgrade $connection_upgrade {{ default upgrade; "" ""; }}
upstream gateway {{ server 127.0.0.1:{gateway}; keepalive 8; }}
server {{
    listen 127.0.0.1:PORT;
    location /app/ {{
        proxy_pass http://gateway/;
        proxy_http_version 1.1;
        proxy_set_header Host $http_host;
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $connection_upgrade;
        {more}
    }}
}}
"""


def start_gateway(scene, settings):
    scene.run("token", "key", "-o", "key")
    config = scene.write("a.conf", (
        f"[security]\ncookie_file = {scene.make_cookie()}\n"
        "[clients all]\nclaim = *\ntargets = hardtack.metrics, hardtack.operator\n"
        "[gateway]\naddress = 127.0.0.1\nport = any\ntoken_key_file = key\npublic = calculator\n" + settings))
    return scene.node("a", "--load", scene.plugin("calculator"), config=config)


def start_nginx(scene, node, more):
    """Serves the gateway below /app/, and returns the port."""
    return proxy.start_nginx(scene, NGINX.format(gateway=node.gateway, more=more))


def bearer(scene, user):
    token = scene.run("token", "issue", "--key-file", "key", "--user", user).out.strip()
    return {"Authorization": "Bearer " + token}


def ask(port, path, source=ADA, headers=None, body=None):
    """Returns the status and the text of the answer."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT_S, source_address=(source, 0))
    try:
        connection.request("GET" if body is None else "POST", path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


def add(port, source=ADA, headers=None, prefix="/app"):
    return ask(port, prefix + "/call/calculator/Add", source, headers, "{}")[0]


def use_up(call):
    """Calls until the gateway refuses."""
    until("a call is refused", lambda: call() == 429, pause=0)


@named_scenario("spoilt_host", "", 403, 'origin="http://localhost:PORT"')
@named_scenario("spoilt_upgrade", "proxy_set_header Host $http_host;", 426, "lacks the header Upgrade")
def a_handshake_that_nginx_spoils_is_logged(scene, more, status, line):
    """Unless it is told otherwise, nginx replaces Host and drops Upgrade."""
    node = start_gateway(scene, "")
    port = proxy.start_nginx(scene, f"server {{ listen 127.0.0.1:PORT; location / {{ proxy_pass http://127.0.0.1:{node.gateway}; {more} }} }}")
    handshake = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "==",
                 "Host": f"localhost:{port}", "Origin": f"http://localhost:{port}"}
    equal(ask(port, "/ws", headers=handshake)[0], status)
    until("the refusal is logged", lambda: line.replace("PORT", str(port)) in node.log())


@named_scenario("local")
def nothing_through_a_proxy_is_local(scene):
    node = start_gateway(scene, "dashboard = local\n")
    port = start_nginx(scene, node, X_FORWARDED_FOR)
    equal(ask(node.gateway, "/metrics")[0], 200)
    equal(ask(port, "/app/metrics", headers={"Host": "localhost"})[0], 403)
    equal(ask(port, "/app/call/hardtack.dashboard/View", body="{}")[0], 401)
    equal(ask(port, "/app/metrics", headers=bearer(scene, "ada"))[0], 200)


@named_scenario("basic_login")
def a_basic_login_is_no_token(scene):
    node = start_gateway(scene, "")
    users = scene.write("users", "ada:{PLAIN}secret\n")
    port = start_nginx(scene, node, f"{X_FORWARDED_FOR} auth_basic site; auth_basic_user_file {users};")
    login = {"Authorization": "Basic " + base64.b64encode(b"ada:secret").decode()}
    equal(add(port), 401)
    equal(add(port, headers=login), 200)
    equal(ask(port, "/app/metrics", headers=login)[0], 403)


@named_scenario("prefix")
def the_dashboard_works_below_a_prefix(scene):
    node = start_gateway(scene, "dashboard = token\n")
    port = start_nginx(scene, node, X_FORWARDED_FOR)
    files = re.findall(r'(?:src|href)="([^":#]+)"', ask(port, "/app/dashboard")[1])
    equal([ask(port, urljoin("/app/dashboard", name))[0] for name in files], [200, 200])
    path = re.search(r'new WebSocket\(new URL\("(\w+)", location.href', ask(port, "/app/dashboard.js")[1]).group(1)
    ws = WebSocket(port, urljoin("/app/dashboard", path), headers={"Origin": f"http://localhost:{port}"})
    equal(ws.ask(type="ping")["type"], "pong")
    ws.close()


@named_scenario("user_rate")
def each_user_has_one_rate(scene):
    node = start_gateway(scene, SLOW)
    port = start_nginx(scene, node, X_FORWARDED_FOR)
    ada, bob = bearer(scene, "ada"), bearer(scene, "bob")
    use_up(lambda: add(node.gateway, headers=ada, prefix=""))
    use_up(lambda: add(port, headers=ada))
    equal([add(port, headers=bob) for _ in range(3)], [200] * 3)
    # Without trusted proxies an address may stand for many people.
    equal({add(node.gateway, prefix="") for _ in range(10)}, {200})


@named_scenario("x_forwarded_for", X_FORWARDED_FOR)
@named_scenario("forwarded", FORWARDED)
def each_address_has_one_rate(scene, header):
    node = start_gateway(scene, TRUSTED + SLOW)
    port = start_nginx(scene, node, header)
    lies = (f"192.0.2.{n % 250}" for n in range(10**6))

    def lie():
        address = next(lies)
        return {"X-Forwarded-For": address, "Forwarded": "for=" + address}
    use_up(lambda: add(port, ADA))
    node.logged(f'HT-GATEWAY-REFUSED address="{ADA}:0"')
    use_up(lambda: add(port, EVE, lie()))
    use_up(lambda: add(node.gateway, EVE, lie(), prefix=""))
    equal([add(port, BOB) for _ in range(3)], [200] * 3)


@named_scenario("connections")
def connections_count_for_the_client(scene):
    node = start_gateway(scene, TRUSTED + "connections_per_address = 2\ndashboard = token\n")
    port = start_nginx(scene, node, X_FORWARDED_FOR)

    def websocket(address):
        """nginx is on 127.0.0.1, as is this client, which so counts as a second proxy."""
        return WebSocket(port, "/app/ws", headers={"X-Forwarded-For": address})
    equal({add(port, ADA) for _ in range(5)}, {200})
    sockets = [websocket(address) for address in (ADA, ADA, BOB, BOB)]
    try:
        equal(websocket(ADA), None, "a third connection")
    except Refused as refusal:
        equal(refusal.status, 503)
    status, text = ask(port, "/app/call/hardtack.operator/Clients", EVE, bearer(scene, "eve"), "{}")
    equal((status, text.count(f'"{BOB}:0"')), (200, 2), text)
    node.logged("HT-GATEWAY-OPERATOR-CLIENT")
    contains(node.log(), f'address="{EVE}:0" user="eve"')
    sockets.pop(0).close()
    until("the address has room again", lambda: add(port, ADA) == 200)
    for ws in sockets:
        ws.close()
    node.stop()
