/* SPDX-License-Identifier: Apache-2.0 */
/* cluster.c - a plugin that connects Mosquitto brokers, so that a message
 * published on one broker reaches the subscribers of all of them.  ../README.md
 * shows how to use it. */
#include <hardtack.h>

#include <mosquitto.h>
#include <mosquitto_broker.h>
#include <mosquitto_plugin.h>
#include <stdlib.h>
#include <string.h>

static ht_node *node;
static ht_actor *self;

/* Forwards a published message to the other brokers.  ht_cast_wait() applies
 * backpressure: during a burst, this broker slows down to the pace of the
 * others instead of losing messages.  The timeout limits the wait for a broker
 * that has hung. */
static int on_message(int event, void *data, void *arg)
{
    const struct mosquitto_evt_message *m = data;
    ht_ref all[64];
    size_t count = ht_group_members(node, NULL, "brokers", all, 64);
    ht_args out = HT_ARGS_INIT;

    ht_args_bytes(&out, m->topic, strlen(m->topic) + 1);
    ht_args_bytes(&out, m->payload, m->payloadlen);
    ht_args_u8(&out, m->qos);
    ht_args_bool(&out, m->retain);
    for (size_t i = 0; i < count && i < 64; i++) {
        ht_dest to = {.ref = all[i], .timeout_ms = 5000};
        ht_err err = out.err;

        if (!err && !ht_ref_equal(to.ref, ht_self(self)))
            err = ht_cast_wait(node, &to, "Publish", out.data, out.len);
        if (err)
            mosquitto_log_printf(MOSQ_LOG_ERR, "cluster: %s", ht_strerror(err));
    }
    ht_args_fini(&out);
    return MOSQ_ERR_SUCCESS;
}

/* Publishes the messages that have arrived from other brokers.  A plugin cannot
 * add a descriptor to Mosquitto's event loop, so we poll the mailbox on each
 * tick, which occurs at least every 100 ms. */
static int on_tick(int event, void *data, void *arg)
{
    ht_received got;

    for (int i = 0; i < 1000 && !ht_receive_any(self, 0, &got); i++) {
        ht_reader in = got.msg ? ht_reader_args(got.msg) : (ht_reader){0};
        ht_bytes topic = ht_read_bytes(&in), payload = ht_read_bytes(&in);
        int qos = ht_read_u8(&in), retain = ht_read_bool(&in);

        if (!ht_read_end(&in) && topic.len && memchr(topic.data, 0, topic.len))
            mosquitto_broker_publish_copy(NULL, topic.data, (int)payload.len,
                                          payload.data, qos, retain, NULL);
    }
    return MOSQ_ERR_SUCCESS;
}

int mosquitto_plugin_version(int count, const int *versions)
{
    return 5;
}

/* Starts the node and connects to the other brokers.  Mosquitto calls this
 * after it has daemonized. */
int mosquitto_plugin_init(mosquitto_plugin_id_t *id,
                          void **arg,
                          struct mosquitto_opt *options,
                          int count)
{
    ht_config config = {.threads = 1};
    ht_err err;

    for (int i = 0; i < count; i++) {
        if (strcmp(options[i].key, "name") == 0)
            config.name = options[i].value;
        if (strcmp(options[i].key, "port") == 0)
            config.port = atoi(options[i].value);
        if (strcmp(options[i].key, "cookie_file") == 0)
            config.cookie_file = options[i].value;
    }
    if (!(err = ht_node_start(&config, &node)) &&
        !(err = ht_attach(node, NULL, &self)))
        err = ht_group_join(node, NULL, "brokers", ht_self(self));
    for (int i = 0; !err && i < count; i++)
        if (strcmp(options[i].key, "peer") == 0)
            err = ht_connect(node, options[i].value, NULL);
    if (err)
        mosquitto_log_printf(MOSQ_LOG_ERR, "cluster: %s",
                             ht_explain(node, err));
    return err ||
           mosquitto_callback_register(id, MOSQ_EVT_TICK, on_tick, NULL,
                                       NULL) ||
           mosquitto_callback_register(id, MOSQ_EVT_MESSAGE, on_message, NULL,
                                       NULL);
}

int mosquitto_plugin_cleanup(void *arg, struct mosquitto_opt *options, int n)
{
    ht_detach(self);
    if (node != NULL)
        ht_node_drain(node, 1000);
    ht_node_free(node);
    return MOSQ_ERR_SUCCESS;
}
