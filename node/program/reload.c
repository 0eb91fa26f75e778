/* SPDX-License-Identifier: Apache-2.0 */
/* reload.c - reads a node's configuration file again after SIGHUP, and applies
 * the settings that can change while the node runs. */
#include "base/report/setting.h"
#include "node/config/ignored.h"
#include "node/program/program.h"
#include "node/server/connect.h"
#include "node/server/server.h"

static void on_difference(void *arg, const char *section, const char *name)
{
    hti_program_log(
        arg, HT_LOG_WARN, "HT-NODE-RELOAD-RESTART",
        "section=%s setting=%s text=\"this change needs a restart\"", section,
        name);
}

/* ---- peers -------------------------------------------------------------- */

/* Only a section that was added, changed or renamed needs the search. */
static bool has_peer(const ht_config_file *file,
                     const struct hti_peer_section *peer)
{
    const void *at = hti_config_find(file, "peer", peer->label);

    if (at != NULL && hti_settings_equal(hti_peer_settings, at, peer)) {
        return true;
    }
    for (at = NULL; (at = ht_config_next(file, "peer", at)) != NULL;) {
        if (hti_settings_equal(hti_peer_settings, at, peer)) {
            return true;
        }
    }
    return false;
}

static void remove_peer(const struct hti_program *program,
                        const ht_peer_config *peer)
{
    ht_err err = ht_disconnect(program->node,
                               peer->name != NULL ? peer->name : peer->address);

    hti_program_log(program, HT_LOG_INFO, "HT-NODE-RELOAD-PEER",
                    "removed=\"%s\" err=\"%s\"", peer->address,
                    err == HT_OK ? "" : ht_strerror(err));
}

static void add_peer(const struct hti_program *program,
                     const ht_peer_config *peer)
{
    ht_err err = hti_connect_configured(program->node, peer);

    hti_program_log(program, err == HT_OK ? HT_LOG_INFO : HT_LOG_ERROR,
                    "HT-NODE-RELOAD-PEER", "added=\"%s\" err=\"%s\"",
                    peer->address, err == HT_OK ? "" : ht_strerror(err));
}

static void reload_peers(const struct hti_program *program,
                         const ht_config_file *after)
{
    const struct hti_peer_section *peer = NULL;

    while ((peer = ht_config_next(program->file, "peer", peer)) != NULL) {
        if (!has_peer(after, peer)) {
            remove_peer(program, &peer->set);
        }
    }
    while ((peer = ht_config_next(after, "peer", peer)) != NULL) {
        if (!has_peer(program->file, peer)) {
            add_peer(program, &peer->set);
        }
    }
}

/* ---- all ---------------------------------------------------------------- */

static void reload_parts(const struct hti_program *program,
                         const ht_config_file *after)
{
    for (size_t i = 0; i < program->started; i++) {
        const ht_part *part = hti_config_part(after, i);

        if (part->reload != NULL && program->states[i] != NULL) {
            part->reload(program->states[i], after);
        }
    }
}

void hti_program_warn(const struct hti_program *program)
{
    const char *text;

    for (size_t i = 0; (text = hti_config_warning(program->file, i)) != NULL;
         i++) {
        hti_program_log(program, HT_LOG_WARN, "HT-CONFIG-LITERAL",
                        "text=\"%s\"", text);
    }
}

/* A peer with wrong times would be disconnected, and then could not be added
 * again.  So they are checked before anything changes. */
static ht_err check_times(const struct hti_settings *s, const ht_config *config)
{
    ht_err err = hti_settings_check_roles(s, config);

    for (size_t i = 0; i < config->peers_count && err == HT_OK; i++) {
        const ht_peer_config *peer = &config->peers[i];

        err = hti_settings_check_times(s, "peer", peer->address,
                                       peer->heartbeat_ms, peer->silence_ms);
    }
    return err;
}

ht_err hti_program_reload(struct hti_program *program)
{
    const struct hti_server *server = hti_server_of(program->node);
    const ht_config *config;
    ht_config_file *after;
    ht_err err = hti_config_again(program->file, &after);

    if (err == HT_OK) {
        err = ht_config_node(after, &config);
        err = err == HT_OK ? check_times(server->settings, config) : err;
        if (err != HT_OK) {
            ht_config_free(after);
        }
    }
    if (err != HT_OK) {
        hti_program_log(program, HT_LOG_ERROR, "HT-NODE-RELOAD-FAILED",
                        "text=\"%s\"", ht_start_error());
        return err;
    }
    /* The node has logged the reason. */
    err = ht_node_set_access(program->node, &config->access);
    if (err == HT_OK && server->cluster != NULL) {
        err = hti_cluster_set_role_times(server->cluster,
                                         config->more->role_times,
                                         config->more->role_times_count);
    }
    if (err == HT_OK && server->cluster != NULL) {
        err = hti_cluster_set_role_names(server->cluster,
                                         config->more->role_names,
                                         config->more->role_names_count);
    }
    if (err != HT_OK) {
        ht_config_free(after);
        return err;
    }
    if (server->child == NULL) {
        hti_warn_of_config(&server->log, server->settings, config);
    }
    reload_parts(program, after);
    hti_config_differences(program->file, after, on_difference, program);
    reload_peers(program, after);
    hti_logger_set(program->logger, ht_config_get(after, &hti_node_part));
    ht_config_free(program->again);
    program->again = program->file = after;
    hti_program_warn(program);
    hti_program_log(program, HT_LOG_INFO, "HT-NODE-RELOADED", "%s", "");
    return HT_OK;
}
