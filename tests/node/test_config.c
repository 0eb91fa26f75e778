/* SPDX-License-Identifier: Apache-2.0 */
/* The configuration file: every setting, and every kind of mistake. */
#include "tests/lib/check.h"

#include <hardtack/entity.h>
#include <hardtack/gateway.h>
#include <hardtack/kv.h>

#include "cli/plugins.h"
#include "node/config/file.h"

static const ht_part *const parts[] = {&ht_kv_part, &ht_entity_part,
                                       &plugins_part, &ht_gateway_part, NULL};

struct config {
    ht_config_file *file;
    const ht_config *node;
    const struct hti_node_file *own;
    const ht_gateway_config *gateway;
    const ht_kv_config *kv;
};

static struct config parse_ok(const char *text)
{
    struct config c;

    CHECK_OK(hti_config_new("t.conf", parts, &c.file));
    if (hti_config_parse(c.file, text, strlen(text)) != HT_OK) {
        fail_msg("%s", ht_start_error());
    }
    c.own = ht_config_get(c.file, &hti_node_part);
    c.node = &c.own->node;
    c.gateway = ht_config_get(c.file, &ht_gateway_part);
    c.kv = ht_config_get(c.file, &ht_kv_part);
    return c;
}

static void parse_fails(const char *text, const char *want)
{
    const ht_config *node;
    ht_config_file *file;
    ht_err err;

    CHECK_OK(hti_config_new("t.conf", parts, &file));
    err = hti_config_parse(file, text, strlen(text));
    if (err == HT_OK) {
        err = ht_config_node(file, &node);
    }
    CHECK_ERR(err, HT_ECONFIG);
    assert_string_equal(ht_start_error(), want);
    ht_config_free(file);
}

TEST(test_every_node_setting)
{
    struct config c = parse_ok("[node]\n"
                               "name = a\n"
                               "hostname=h.example\n"
                               "port = 4697\n"
                               "advertise = h.example:1\n"
                               "transitive = yes\n"
                               "threads = 2\n"
                               "pool_threads = 3\n"
                               "spin = off\n"
                               "admin_socket = /run/x.sock\n");

    assert_string_equal(c.node->name, "a");
    assert_string_equal(c.node->hostname, "h.example");
    CHECK(c.node->port == 4697 && c.node->transitive);
    assert_string_equal(c.node->advertise, "h.example:1");
    CHECK(c.node->threads == 2 && c.node->pool_threads == 3);
    CHECK(c.node->spin_us == HT_INFINITE);
    assert_string_equal(c.own->admin_socket, "/run/x.sock");
    ht_config_free(c.file);
}

TEST(test_every_security_setting)
{
    struct config c = parse_ok("[security]\n"
                               "cookie_file = c\n"
                               "cookie_env = E\n"
                               "ractor_cookie_file = r\n"
                               "cluster = k\n"
                               "weak_cookie = true\n"
                               "encryption = tls\n"
                               "protocol = any\n"
                               "tls_cert_file = cert\n"
                               "tls_key_file = key\n"
                               "tls_ca_file = ca\n");

    assert_string_equal(c.node->cookie_file, "c");
    assert_string_equal(c.node->cookie_env, "E");
    assert_string_equal(c.node->ractor_cookie_file, "r");
    assert_string_equal(c.node->cluster, "k");
    CHECK(c.node->weak_cookie && c.node->encryption == HT_ENCRYPT_TLS);
    CHECK(c.node->protocol == HT_PROTOCOL_ANY);
    assert_string_equal(c.node->tls_cert_file, "cert");
    assert_string_equal(c.node->tls_key_file, "key");
    assert_string_equal(c.node->tls_ca_file, "ca");
    ht_config_free(c.file);
}

TEST(test_every_limit)
{
    struct config c = parse_ok("[limits]\n"
                               "connect_timeout = 1s\n"
                               "handshake_timeout = 2s\n"
                               "heartbeat = 300ms\n"
                               "silence = 4 s\n"
                               "redial_min = 50ms\n"
                               "redial_max = 1m\n"
                               "drain = 1h\n"
                               "mailbox_messages = 8\n"
                               "mailbox_bytes = 9KiB\n"
                               "outbox_bytes = 10MiB\n"
                               "calls = 11\n"
                               "pending = 12\n"
                               "pending_per_address = 13\n"
                               "frame_bytes = 1GiB\n"
                               "message_bytes = 16 KiB\n");

    CHECK(c.node->connect_timeout_ms == 1000);
    CHECK(c.node->handshake_timeout_ms == 2000 && c.node->heartbeat_ms == 300);
    CHECK(c.node->silence_ms == 4000 && c.node->redial_min_ms == 50);
    CHECK(c.node->redial_max_ms == 60000 && c.node->drain_ms == 3600000);
    CHECK(c.node->mailbox_messages_max == 8);
    CHECK(c.node->mailbox_bytes_max == 9 * 1024);
    CHECK(c.node->outbox_bytes_max == 10u << 20 && c.node->calls_max == 11);
    CHECK(c.node->pending_max == 12 && c.node->pending_per_address_max == 13);
    CHECK(c.node->frame_bytes_max == 1u << 30);
    CHECK(c.node->message_bytes_max == 16384);
    ht_config_free(c.file);
}

TEST(test_sections_with_names)
{
    struct config c = parse_ok("[node]\nname = a\n"
                               "[listen one]\n"
                               "address = 127.0.0.1\n"
                               "port = any\n"
                               "encryption = cookie, tls none\n"
                               "protocol = any\n"
                               "client_cert = optional\n"
                               "[ listen  two ] ; a comment\n"
                               "address = unix:/x\n"
                               "mode = 0660\n"
                               "admin = yes\n"
                               "[peer p]\n"
                               "address = h:1\n"
                               "name = b@h\n"
                               "encryption = none\n"
                               "protocol = any\n"
                               "server_name = s\n"
                               "[plugin q]\n"
                               "path = ./q.so\n"
                               "args = x y\n"
                               "[log]\nlevel = warn\nformat = json\n");
    const struct plugin {
        const char *label, *path, *args;
    } *plugin = ht_config_next(c.file, "plugin", NULL);

    CHECK_OK(ht_config_node(c.file, &c.node));
    CHECK(c.node->listeners_count == 2 && c.node->peers_count == 1);
    CHECK(c.node->listeners[0].port == HT_PORT_ANY);
    CHECK(c.node->listeners[0].encryption ==
          (HT_ENCRYPT_BIT(HT_ENCRYPT_COOKIE) | HT_ENCRYPT_BIT(HT_ENCRYPT_TLS) |
           HT_ENCRYPT_BIT(HT_ENCRYPT_NONE)));
    CHECK(c.node->listeners[0].client_cert == HT_CLIENT_CERT_OPTIONAL);
    CHECK(c.node->listeners[1].unix_mode == 0660 && c.node->listeners[1].admin);
    assert_string_equal(c.node->peers[0].name, "b@h");
    assert_string_equal(c.node->peers[0].server_name, "s");
    CHECK(c.node->peers[0].encryption == HT_ENCRYPT_NONE);
    assert_string_equal(plugin->label, "q");
    assert_string_equal(plugin->path, "./q.so");
    assert_string_equal(plugin->args, "x y");
    CHECK(ht_config_next(c.file, "plugin", plugin) == NULL);
    CHECK(c.node->log_level == HT_LOG_WARN);
    CHECK(c.own->log_format == HTI_LOG_JSON);
    ht_config_free(c.file);
}

TEST(test_layout_is_free)
{
    struct config c = parse_ok("\xef\xbb\xbf# a comment\r\n"
                               "; another\r\n"
                               "\r\n"
                               "  [node]\r\n"
                               "\tname\t=\ta ; trailing\r\n"
                               "    port: 5\n"
                               "[security]\n"
                               "cluster = x;y\t; after a tab\n"
                               "[kv]\n"
                               "bytes = 5000000000\n"
                               "[log]");

    assert_string_equal(c.node->name, "a");
    assert_string_equal(c.node->cluster, "x;y");
    CHECK(c.kv->bytes_max == UINT64_C(5000000000));
    CHECK(c.node->port == 5);
    ht_config_free(c.file);
}

TEST(test_unknown_things)
{
    parse_fails("[nodes]\n", "t.conf:1: unknown section [nodes]");
    parse_fails("\n[listne x]\n", "t.conf:2: unknown section [listne]");
    parse_fails("[node]\nnmae = x\n",
                "t.conf:2: unknown setting \"nmae\" in [node]");
    parse_fails(
        "[node]\nencryption = tls\n",
        "t.conf:2: unknown setting \"encryption\" in [node]; it belongs "
        "in [security] or [erlang] or [listen] or [peer]");
    parse_fails("[node]\ncertificate = x\n",
                "t.conf:2: unknown setting \"certificate\" in [node]; it "
                "belongs in [trace] or [gateway] or [issuer]");
    parse_fails("name = x\n",
                "t.conf:1: setting \"name\" comes before any [section]");
    parse_fails("[security]\ncookie = x\n",
                "t.conf:2: a cookie does not belong in a configuration file; "
                "put it into a file of its own and say [security] cookie_file");
}

TEST(test_duplicates)
{
    parse_fails("[node]\nport = 1\nport = 2\n",
                "t.conf:3: \"port\" is given twice");
    parse_fails("[node]\nport = 1\n[log]\n[node]\nport = 1\n",
                "t.conf:5: \"port\" is given twice");
    parse_fails("[peer a]\n[peer b]\n[peer a]\n",
                "t.conf:3: [peer a] is there twice");
}

TEST(test_bad_sections)
{
    parse_fails("[peer]\n",
                "t.conf:1: [peer] needs a name of its own: [peer NAME]");
    parse_fails("[node x]\n", "t.conf:1: [node] takes no name");
    parse_fails("[node\n", "t.conf:1: \"[\" without \"]\"");
    parse_fails("[node] x\n", "t.conf:1: something follows \"]\"");
    parse_fails("[]\n", "t.conf:1: unknown section []");
}

TEST(test_bad_lines)
{
    parse_fails("[node]\nname\n",
                "t.conf:2: expected a setting, \"name = value\"");
    parse_fails("[node]\nname\nnope = 3\n",
                "t.conf:2: expected a setting, \"name = value\"");
    parse_fails("[node]\nnope = 3\nname\n",
                "t.conf:2: unknown setting \"nope\" in [node]");
}

TEST(test_a_line_may_be_long)
{
    char text[6000] = "[node]\nname = a\n[gateway]\nport = 80\npublic = x0";
    size_t at = strlen(text), i;
    struct config c;

    for (i = 1; i < 300; i++) {
        at += (size_t)snprintf(text + at, sizeof(text) - at, ", target%zu", i);
    }
    c = parse_ok(text);
    CHECK(c.gateway->public_targets_count == 300);
    assert_string_equal(c.gateway->public_targets[299], "target299");
    ht_config_free(c.file);
}

TEST(test_bad_values)
{
    parse_fails("[node]\nport = 0\n",
                "t.conf:2: port = \"0\": expected a port, 1 to 65535, or any");
    parse_fails(
        "[node]\nport = 65536\n",
        "t.conf:2: port = \"65536\": expected a port, 1 to 65535, or any");
    parse_fails("[node]\nname =\n", "t.conf:2: name = \"\": expected a value");
    parse_fails("[node]\nthreads = -1\n",
                "t.conf:2: threads = \"-1\": expected a number, 1 to 64");
    parse_fails("[node]\nthreads = 99999999999999999999\n",
                "t.conf:2: threads = \"99999999999999999999\": expected a "
                "number, 1 to 64");
    parse_fails("[node]\ntransitive = maybe\n",
                "t.conf:2: transitive = \"maybe\": expected yes or no");
    parse_fails("[node]\nspin = 5\n",
                "t.conf:2: spin = \"5\": expected a time such as 50us or 1ms, "
                "1us to 1s, or off");
    parse_fails("[limits]\nheartbeat = 5\n",
                "t.conf:2: heartbeat = \"5\": expected a time with its unit, "
                "such as 500ms, 5s or 2m, 1ms to 24h");
    parse_fails("[limits]\nheartbeat = 0s\n",
                "t.conf:2: heartbeat = \"0s\": expected a time with its unit, "
                "such as 500ms, 5s or 2m, 1ms to 24h");
    parse_fails("[limits]\nmailbox_bytes = 4GiB\n",
                "t.conf:2: mailbox_bytes = \"4GiB\": expected a size such as "
                "64KiB or 8MiB, 1KiB to 4095MiB");
    parse_fails("[security]\nencryption = ssl\n",
                "t.conf:2: encryption = \"ssl\": expected cookie, tls or none");
    parse_fails("[security]\nprotocol = all\n",
                "t.conf:2: protocol = \"all\": expected hardtack or any");
    parse_fails("[listen x]\nencryption = cookie,ssl\n",
                "t.conf:2: encryption = \"cookie,ssl\": expected one or more "
                "of cookie, tls or none");
    parse_fails(
        "[listen x]\nclient_cert = no\n",
        "t.conf:2: client_cert = \"no\": expected required or optional");
    parse_fails("[listen x]\nmode = 0999\n",
                "t.conf:2: mode = \"0999\": expected permissions in octal, "
                "such as 0600");
    parse_fails("[log]\nlevel = loud\n",
                "t.conf:2: level = \"loud\": expected debug, info, warn or "
                "error");
    parse_fails("[log]\nformat = xml\n",
                "t.conf:2: format = \"xml\": expected text or json");
}

TEST(test_what_only_the_whole_tells)
{
    parse_fails("[log]\n", "[node] needs a setting \"name\"");
    parse_fails("[node]\nname=a\n[peer p]\nname=b@h\n",
                "t.conf:3: [peer p] needs a setting \"address\"");
    parse_fails("[node]\nname=a\n[plugin q]\nargs=x\n",
                "t.conf:3: [plugin q] needs a setting \"path\"");
    parse_fails("[node]\nname = a\n[gateway]\npublic = x\n",
                "t.conf:3: [gateway] needs a setting \"port\"");
    parse_fails("[node]\nname = a\n[kv]\nbootstrap = yes\n",
                "t.conf:3: [kv] needs a setting \"directory\"");
    parse_fails("[node]\nname = a\n[allow x]\nrole = r\n",
                "t.conf:3: [allow x] needs a setting \"targets\"");
}

TEST(test_nul_and_size)
{
    ht_config_file *file;

    CHECK_OK(hti_config_new("t", NULL, &file));
    CHECK_ERR(hti_config_parse(file, "[node]\nna\0me=x\n", 15), HT_ECONFIG);
    assert_string_equal(
        ht_start_error(),
        "t:2: a NUL byte; the file is binary, or a part of it is "
        "in UTF-16; save it as plain text in UTF-8");
    ht_config_free(file);
    CHECK_ERR(ht_config_load("/nonexistent/x", NULL, &file), HT_ENOENT);
    assert_string_equal(ht_start_error(),
                        "cannot read the configuration file /nonexistent/x: No "
                        "such file or directory");
}

/* Also when the file is read again. */
TEST(test_what_is_set_wins)
{
    struct config c = parse_ok("[node]\nname = a\nport = 1\n");
    ht_config_file *file, *again;
    const ht_config *node;

    CHECK_OK(ht_config_set(c.file, "node", "port", "any"));
    CHECK(c.node->port == HT_PORT_ANY);
    CHECK_ERR(ht_config_set(c.file, "node", "port", "x"), HT_ECONFIG);
    ht_config_free(c.file);

    CHECK_OK(ht_config_load(NULL, parts, &file));
    CHECK_OK(ht_config_set(file, "node", "name", "b"));
    CHECK_OK(ht_config_set(file, "peer one", "address", "h:1"));
    CHECK_OK(ht_config_set(file, "peer one", "name", "x@h"));
    CHECK_OK(hti_config_reread(file, &again));
    ht_config_free(file);
    CHECK_OK(ht_config_node(again, &node));
    CHECK(node->peers_count == 1);
    assert_string_equal(node->name, "b");
    assert_string_equal(node->peers[0].address, "h:1");
    assert_string_equal(node->peers[0].name, "x@h");
    ht_config_free(again);
}

static void add_difference(void *arg, const char *section, const char *name)
{
    char *text = arg;
    size_t len = strlen(text);

    snprintf(text + len, 200 - len, "%s.%s ", section, name);
}

/* What a reload takes over is none. */
TEST(test_differences)
{
    struct config a =
        parse_ok("[node]\nname = a\nport = 1\n[listen l]\nport=1\n"
                 "[peer p]\naddress = x:1\n[log]\nlevel=info\n"
                 "[gateway]\nport = 1\npublic = a\norigins = a, b\n");
    struct config b =
        parse_ok("[node]\nname = a\nport = 2\n[listen l]\nport=2\n"
                 "[peer p]\naddress = x:2\n[log]\nlevel=warn\n"
                 "[gateway]\nport = 1\npublic = b\norigins = a, c\n");
    char text[200] = "";

    hti_config_differences(a.file, a.file, add_difference, text);
    assert_string_equal(text, "");
    hti_config_differences(a.file, b.file, add_difference, text);
    assert_string_equal(text, "node.port listen. gateway.origins ");
    ht_config_free(a.file);
    ht_config_free(b.file);
}

TEST(test_who_may_reach_what)
{
    struct config c =
        parse_ok("[node]\nname = a\n[role edge]\ncookie_file = /edge\n"
                 "names = *\n"
                 "[allow edge]\nrole = edge\ntargets = calc, send hardtack.kv "
                 "method=Get\n[allow ops]\npeer = ops-*@*\ntargets = admin\n");

    CHECK_OK(ht_config_node(c.file, &c.node));
    CHECK(c.node->access.roles_count == 1 && c.node->access.rules_count == 3);
    assert_string_equal(c.node->access.roles[0].name, "edge");
    assert_string_equal(c.node->access.roles[0].cookie_file, "/edge");
    assert_string_equal(c.node->access.rules[1].role, "edge");
    assert_string_equal(c.node->access.rules[1].target,
                        "send hardtack.kv method=Get");
    assert_string_equal(c.node->access.rules[2].peer, "ops-*@*");
    ht_config_free(c.file);
}

TEST(test_a_gateway)
{
    struct config c = parse_ok("[node]\nname = a\n"
                               "[gateway]\n"
                               "port = 8080\n"
                               "public = calculator ,send group:jobs,\n"
                               "origins = https://x.example\n"
                               "names = x.example, *\n"
                               "grace = 5s\n"
                               "pages = /srv/pages\n"
                               "message_bytes = 8KiB\n"
                               "dashboard = local\n");

    CHECK(c.gateway->port == 8080 && c.gateway->grace_ms == 5000);
    CHECK(c.gateway->message_bytes_max == 8192);
    CHECK(c.gateway->dashboard == HT_DASHBOARD_LOCAL);
    CHECK(c.gateway->public_targets_count == 2);
    assert_string_equal(c.gateway->public_targets[0], "calculator");
    assert_string_equal(c.gateway->public_targets[1], "send group:jobs");
    CHECK(c.gateway->origins_count == 1 && c.gateway->names_count == 2);
    assert_string_equal(c.gateway->origins[0], "https://x.example");
    assert_string_equal(c.gateway->names[1], "*");
    assert_string_equal(c.gateway->pages, "/srv/pages");
    ht_config_free(c.file);
}

#define POLICY "[gateway]\nport = 1\npage_policy = "

TEST(test_a_policy_keeps_its_semicolons)
{
    static const char *const cases[][2] = {
        {POLICY "a 'self'; b;", "a 'self'; b;"},
        {POLICY "\"a 'self' ; b\" ; comment", "a 'self' ; b"},
        {POLICY "a; b # one ; two", "a; b"},
        {POLICY "none ; comment", "none"},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct config c = parse_ok(cases[i][0]);

        assert_string_equal(c.gateway->page_policy, cases[i][1]);
        CHECK_OK(ht_config_set(c.file, "gateway", "page_policy", "c ; d"));
        assert_string_equal(c.gateway->page_policy, "c ; d");
        ht_config_free(c.file);
    }
}

TEST(test_a_policy_is_not_cut_at_a_semicolon)
{
    static const char *const cases[] = {
        POLICY "a ; b", POLICY "a\t; b", POLICY "a; b 'none'  ;c",
        POLICY "a\u00a0; b", POLICY "\u200b a \u200b; b"};

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ht_config_file *file;

        CHECK_OK(hti_config_new("t.conf", parts, &file));
        CHECK_ERR(hti_config_parse(file, cases[i], strlen(cases[i])),
                  HT_ECONFIG);
        assert_non_null(strstr(ht_start_error(), "policy in double quotes"));
        ht_config_free(file);
    }
}

TEST(test_many_parts_and_settings)
{
    enum { MANY = 100 };
    static const char text[] = "[wide]\ns35 = 1\ns99 = 7\n";
    static const char twice[] = "[wide]\ns99 = 8\n";
    static char names[MANY][8];
    static ht_setting settings[MANY + 1];
    static const ht_section sections[] = {
        {.name = "wide", .settings = settings}, {.name = NULL}};
    static ht_part each[MANY];
    const ht_part *many[MANY + 1] = {NULL};
    ht_config_file *file;
    const uint32_t *values;

    for (size_t i = 0; i < MANY; i++) {
        snprintf(names[i], sizeof(names[i]), "s%zu", i);
        settings[i] = (ht_setting){.name = names[i],
                                   .type = HT_SETTING_COUNT,
                                   .at = i * sizeof(*values)};
        many[i] = &each[i];
    }
    each[MANY - 1] =
        (ht_part){.size = MANY * sizeof(*values), .sections = sections};
    CHECK_OK(hti_config_new("t.conf", many, &file));
    CHECK_OK(hti_config_parse(file, text, strlen(text)));
    values = ht_config_get(file, &each[MANY - 1]);
    CHECK(values[35] == 1 && values[99] == 7);
    CHECK_ERR(hti_config_parse(file, twice, strlen(twice)), HT_ECONFIG);
    ht_config_free(file);
}

/* The labels sort in another order than that of the file. */
TEST(test_many_sections_keep_their_order)
{
    enum { MANY = 1024 };
    static const char one_more[] = "[peer x]\n";
    const struct hti_peer_section *peer = NULL;
    ht_config_file *file;
    char text[64];

    CHECK_OK(hti_config_new("t.conf", NULL, &file));
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(text, sizeof(text), "[peer %u]\n[role %u]\n", i, i);
        CHECK_OK(hti_config_parse(file, text, strlen(text)));
    }
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(text, sizeof(text), "%u", i);
        peer = ht_config_next(file, "peer", peer);
        assert_string_equal(peer->label, text);
        CHECK(hti_config_find(file, "peer", text) == peer);
    }
    CHECK(ht_config_next(file, "peer", peer) == NULL);
    CHECK(ht_config_next(file, "node", NULL) == NULL);
    CHECK(ht_config_next(file, "unknown", NULL) == NULL);
    CHECK(hti_config_find(file, "peer", "x") == NULL);
    CHECK_ERR(hti_config_parse(file, one_more, strlen(one_more)), HT_ECONFIG);
    ht_config_free(file);
}

CHECK_MAIN(NULL, NULL)
