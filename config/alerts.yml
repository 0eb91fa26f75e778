# SPDX-License-Identifier: Apache-2.0
# Alerts for Prometheus on what /metrics of the gateway shows.  What to do at each
# is in docs/operations.md, "Alerts".
groups:
  - name: hardtack
    rules:
      - alert: HardtackNodeDown
        expr: up{job="hardtack"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: "The node has ended, is cut off, or refuses the token. No other alert of this node can fire."
      - alert: HardtackNodesVanished
        expr: count(last_over_time(up{job="hardtack"}[1d])) unless count(up{job="hardtack"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus finds no node any more"
          description: "All nodes have left its discovery within the last day. No other alert can fire."
      - alert: HardtackNodeNotReady
        expr: hardtack_node_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "`hardtack status` there says why."
      - alert: HardtackPeerDown
        expr: hardtack_peer_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no connection to {{ $labels.peer }}"
          description: "`hardtack nodes` there says why."
      - alert: HardtackCertificateExpires
        expr: hardtack_certificate_expiry_time_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the certificate of the {{ $labels.of }} on {{ $labels.instance }} expires within 14 days"
          description: "Replace its files, and reload."
      - alert: HardtackStoreWithoutLeader
        expr: hardtack_store_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the store on {{ $labels.instance }} knows no leader: nothing can be written"
          description: "A majority of its members must run and reach each other: `hardtack raft status`."
      # Only the leader has this metric.  Without its labels, the alert outlasts an election.
      - alert: HardtackStoreMemberMissing
        expr: min without (instance, pod) (hardtack_store_member_up) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "the leader of the store does not hear from {{ $labels.member }}"
          description: "The next failure may stop the store. Start that member, or replace it."
      - alert: HardtackStoreWithoutDatabase
        expr: hardtack_store_postgres_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use its store in PostgreSQL: its entities and singletons have stopped"
          description: "HT-KV-POSTGRES-DOWN in its log has the cause."
      - alert: HardtackStoreDiskFull
        expr: hardtack_store_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "the disk of the store on {{ $labels.instance }} is full"
          description: "Writes go on when there is room."
      - alert: HardtackStoreMemberBehind
        expr: hardtack_store_member_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} stays behind in the store, as {{ $labels.instance }} sees it"
          description: "`hardtack raft status` on the leader shows whether it is online."
      - alert: HardtackMessagesDropped
        expr: rate(hardtack_messages_dropped_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "actors of {{ $labels.instance }} lose messages"
          description: "Their mailboxes are full, or they refuse what they get: the column `dropped` of `hardtack actors`."
      - alert: HardtackStoreFull
        expr: hardtack_store_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the store on {{ $labels.instance }} is full, and refuses writes that make it larger"
          description: "Delete keys, or raise `bytes` in [kv]."
      - alert: HardtackStoreNearlyFull
        expr: hardtack_store_bytes > 0.9 * hardtack_store_limit_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the store on {{ $labels.instance }} has used nine tenths of its memory"
          description: "Delete keys, or raise `bytes` in [kv]."
      - alert: HardtackEntityStorageLost
        expr: hardtack_entity_storage_lost == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to the storage of the entities {{ $labels.type }}"
          description: "Other hosts take its shards if they can. Its log says why."
      - alert: HardtackEntityStorageWrong
        expr: hardtack_entity_storage_wrong == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has another storage than the entities {{ $labels.type }} are in"
          description: "It takes no shards. HT-ENTITY-HOST in its log names both storages."
      # After a restart or a move, the new host may need an hour to come across the post.
      - alert: HardtackEntityPostsStuck
        expr: max without (instance) (max_over_time(hardtack_entity_posts_stuck[65m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "posts of the entities {{ $labels.type }} keep failing, or are set aside"
          description: "`hardtack entities posts {{ $labels.type }} --failing` lists them with their errors."
      # The second term finds a supervisor that has given up before the first scrape.  The restarts of an upgrade end too soon to count.
      - alert: HardtackSupervisorInTrouble
        expr: increase(hardtack_supervisors_given_up_total[1h]) > 0 or (hardtack_supervisors_given_up_total > 0 unless hardtack_supervisors_given_up_total offset 1h) or increase(hardtack_supervisor_restarts_total[3m]) > 0 or hardtack_children_waiting > 0 or hardtack_children_held_back > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a supervisor on {{ $labels.instance }} has given up, keeps restarting children, or cannot start them"
          description: "`hardtack top` names the supervisor, and `hardtack inspect` shows its children with their last errors."
      - alert: HardtackSubprocessCrashes
        expr: increase(hardtack_subprocess_crashes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the subprocess {{ $labels.subprocess }} on {{ $labels.instance }} has crashed"
          description: "`hardtack subprocesses {{ $labels.subprocess }}` shows the signal, the actor and the backtrace."
      - alert: HardtackSubprocessDown
        expr: hardtack_subprocess_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the subprocess {{ $labels.subprocess }} on {{ $labels.instance }} does not start again"
          description: "`hardtack subprocesses {{ $labels.subprocess }}` shows why."
      - alert: HardtackSubprocessRolledBack
        expr: increase(hardtack_subprocess_rollbacks_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the subprocess {{ $labels.subprocess }} on {{ $labels.instance }} was rolled back"
          description: "Its file still has the bad code, which a restart of the node would run."
