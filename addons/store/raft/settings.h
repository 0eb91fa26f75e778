/* SPDX-License-Identifier: Apache-2.0 */
/* settings.h - defines a Raft member's settings, such as its directory and
 * timeouts, as rows of a settings table.  Every program that runs a member (an
 * ht_raft) offers these settings to its users.  The same rows are used both to
 * parse the program's configuration file and to validate the values passed to
 * ht_raft_start(). */
#ifndef HTS_RAFT_SETTINGS_H
#define HTS_RAFT_SETTINGS_H

#include <hardtack/program.h>
#include <stddef.h>

#define HTS_RAFT_SETTING(type_, kind, field)                                   \
    .type = HT_SETTING_##kind, .at = offsetof(type_, field)

/* Expands to the Raft rows of a settings table.  `config` is a struct type
 * whose fields have the same names as those of ht_raft_config. */
#define HTS_RAFT_SETTINGS(config)                                              \
    {.name = "directory",                                                      \
     HTS_RAFT_SETTING(config, TEXT, directory),                                \
     .value = "DIRECTORY",                                                     \
     .example = "/var/lib/hardtack/kv",                                        \
     .option = "kv-directory",                                                 \
     .required = true,                                                         \
     .help = "This member's data directory.  It is required in a "             \
             "[kv] section unless `postgres` is set.  The directory "          \
             "is created if it does not exist, and must not be "               \
             "shared with another member.  It must be on a disk that "         \
             "honours fsync."},                                                \
        {.name = "bootstrap",                                                  \
         HTS_RAFT_SETTING(config, BOOL, bootstrap),                            \
         .option = "kv-bootstrap",                                             \
         .help = "If the directory is empty, create a new Raft group "         \
                 "with this node as its only member.  Start the other "        \
                 "members without this setting; they wait until you add "      \
                 "them with `hardtack raft add`."},                            \
        {.name = "secret_file",                                                \
         HTS_RAFT_SETTING(config, TEXT, secret_file),                          \
         .value = "FILE",                                                      \
         .example = "/etc/hardtack/kv-secret",                                 \
         .option = "kv-secret-file",                                           \
         .help =                                                               \
             "A file that is needed only to upgrade an old store that has no " \
             "secret yet; see CHANGELOG.md.  The members need a secret to "    \
             "authenticate each other, so they derive one from "               \
             "this file.  Create the file with `hardtack cookie -o FILE`, "    \
             "and give a copy to every member but to no other node.  The "     \
             "setting is needed only for the first start after the upgrade, "  \
             "and has no effect on newer stores."},                            \
        {.name = "heartbeat",                                                  \
         HTS_RAFT_SETTING(config, MS, heartbeat_ms),                           \
         .standard = 100,                                                      \
         .help = "The interval between the leader's heartbeats."},             \
        {.name = "election",                                                   \
         HTS_RAFT_SETTING(config, MS, election_ms),                            \
         .standard = 1000,                                                     \
         .help = "How long the leader may be silent before a new one is "      \
                 "elected.  It must be at least three times `heartbeat`."},    \
        {.name = "segment_bytes",                                              \
         HTS_RAFT_SETTING(config, BYTES, segment_bytes),                       \
         .otherwise = "16MiB, or 1/48 of the directory's file system if that " \
                      "is less",                                               \
         .example = "16MiB",                                                   \
         .min = 64u << 10,                                                     \
         .max = 1u << 30,                                                      \
         .help = "The size of each file of the Raft log."},                    \
        {.name = "snapshot_entries",                                           \
         HTS_RAFT_SETTING(config, COUNT, snapshot_after_entries),              \
         .otherwise = "100000",                                                \
         .example = "100000",                                                  \
         .help = "Take a snapshot when the log has grown by this many "        \
                 "entries.  If you leave this unset, the member also waits "   \
                 "until the log is as large as the last snapshot, provided "   \
                 "that it has enough memory and disk space."},                 \
        {.name = "snapshot_bytes",                                             \
         HTS_RAFT_SETTING(config, BYTES, snapshot_after_bytes),                \
         .otherwise =                                                          \
             "64MiB, 1/16 of the machine's or container's memory, or 1/16 of " \
             "the directory's file system, whichever is smallest",             \
         .example = "64MiB",                                                   \
         .help = "Take a snapshot when the log has grown by this many bytes. " \
                 " If you leave this unset, the member also waits until the "  \
                 "log is as large as the last snapshot, provided that it has " \
                 "enough memory and disk space."},                             \
        {.name = "trailing_entries",                                           \
         HTS_RAFT_SETTING(config, COUNT, trailing_entries),                    \
         .standard = 10000,                                                    \
         .help = "The maximum number of log entries to keep from before "      \
                 "a snapshot, so that slow members can catch up."}

#endif /* HTS_RAFT_SETTINGS_H */
