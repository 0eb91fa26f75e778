/* SPDX-License-Identifier: Apache-2.0 */
/* table.h - the table of a node's settings, with their defaults, ranges and
 * help texts.  The parser, the checks and the manual page hardtack.conf(5) all
 * use this table. */
#ifndef HTI_NODE_CONFIG_TABLE_H
#define HTI_NODE_CONFIG_TABLE_H

#include <hardtack/program.h>

/* The settings of [node], [security], [limits], [log] and [trace]. */
struct hti_node_file {
    /* must be first, because the table also describes a bare ht_config */
    ht_config node;
    /* NULL selects the default path, and "none" disables the socket */
    const char *admin_socket;
    const char *port_file;
    uint32_t ready_fd; /* 0: none */
    unsigned log_format;
    unsigned minority;
    ht_config_more more; /* to which node.more points */
};

enum { HTI_LOG_TEXT = 1, HTI_LOG_JSON };
enum { HTI_MINORITY_READY = 1, HTI_MINORITY_UNREADY };

/* Sections with a label. */
struct hti_listen_section {
    const char *label;
    ht_listener_config set;
};
struct hti_peer_section {
    const char *label;
    ht_peer_config set;
};
struct hti_allow_section {
    const char *label;
    const char *role;
    const char *peer;
    const char *const *targets;
    size_t targets_count;
};
struct hti_role_section {
    ht_role role; /* The role's name is the label of the section. */
    uint32_t heartbeat_ms, silence_ms;
    const char *const *names;
    size_t names_count;
    bool deny_user;
};

/* The defaults of redial_min and redial_max. */
#define HTI_REDIAL_MIN_MS 100
#define HTI_REDIAL_MAX_MS 30000

/* The node's sections, as the first part of a file. */
extern const ht_part hti_node_part;
extern const ht_setting hti_listen_settings[];
extern const ht_setting hti_peer_settings[];

#endif /* HTI_NODE_CONFIG_TABLE_H */
