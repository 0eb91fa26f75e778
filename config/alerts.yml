# SPDX-License-Identifier: Apache-2.0
# Prometheus alerting rules for the metrics that the gateway serves at /metrics.  Each alert's
# description says what to do.  See docs/operations.md#alerts for how to install the rules.
groups:
  - name: hardtack
    rules:
      - alert: HardtackNodeDown
        expr: up{job="hardtack"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: "The node has ended, is cut off, or refuses the token, which may have expired. No other alert of this node can fire."
      - alert: HardtackNodesVanished
        expr: count(last_over_time(up{job="hardtack"}[1d])) unless count(up{job="hardtack"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus finds no node any more"
          description: "All nodes have left its discovery within the last day, so no other alert can fire. Look for pending or evicted pods."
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
          description: "`hardtack nodes` there says why; see docs/troubleshooting.md#when-nodes-do-not-connect. If the peer is gone for good, remove its [peer] section and reload, or run `hardtack disconnect`."
      # If your certificates are valid for less than a month, lower the 14-day threshold.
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
          description: "Run `hardtack raft status` on each member, and start those that do not run. A member that raises this alert alone is cut off from the others. If members cannot be started, see docs/store-operations.md#a-lost-majority."
      # Only the leader exports this metric.  Dropping the leader's labels keeps the alert active when a new leader is elected.
      - alert: HardtackStoreMemberMissing
        expr: min without (instance, pod) (hardtack_store_member_up) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "the leader of the store does not hear from {{ $labels.member }}"
          description: "The next failure may stop the store. Start that member, or replace it; see docs/store-operations.md#a-lost-volume."
      - alert: HardtackStoreWithoutDatabase
        expr: hardtack_store_postgres_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use its store in PostgreSQL: its entities and singletons have stopped"
          description: "HT-KV-POSTGRES-DOWN in its log has the cause. Check the database and its pooler."
      - alert: HardtackStoreDiskFull
        expr: hardtack_store_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "the disk of the store on {{ $labels.instance }} is full"
          description: "Writes fail if no majority of the members has room. Free some space, and the member continues by itself; see docs/store-operations.md#a-full-disk."
      - alert: HardtackStoreMemberBehind
        expr: hardtack_store_member_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} stays behind in the store, as {{ $labels.instance }} sees it"
          description: "`hardtack raft status` on the leader shows whether it is online. It logs HT-RAFT-FAILED if its disk is damaged, and HT-RAFT-DISK if its disk is slow. If it cannot keep up, replace it."
      - alert: HardtackMessagesDropped
        expr: rate(hardtack_messages_dropped_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "actors of {{ $labels.instance }} lose messages"
          description: "The column DROPPED of `hardtack actors` shows the actor. It is too slow or refuses its messages, or `mailbox_messages` is too small for its peaks of load."
      - alert: HardtackStoreFull
        expr: hardtack_store_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the store on {{ $labels.instance }} is full, and refuses writes that make it larger"
          description: "Delete keys, forget entities, or raise `bytes` or `leases` in [kv]; see docs/store-operations.md#a-full-store."
      - alert: HardtackStoreNearlyFull
        expr: hardtack_store_bytes > 0.9 * hardtack_store_limit_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the store on {{ $labels.instance }} has used nine tenths of its memory"
          description: "Delete keys, forget entities, or raise `bytes` in [kv], before writes fail."
      - alert: HardtackEntityStorageLost
        expr: hardtack_entity_storage_lost == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to the storage of the entities {{ $labels.type }}"
          description: "Its log says why, for example in HT-POSTGRES-FAILED. Other hosts take its shards until the storage works. If all hosts report this, no entity of the type can change."
      - alert: HardtackEntityStorageWrong
        expr: hardtack_entity_storage_wrong == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has another storage than the entities {{ $labels.type }} are in"
          description: "It takes no shards. HT-ENTITY-HOST in its log names both storages. Correct its connection string, or see docs/entities.md#storages to change the storage."
      # The window is 65 minutes because, after a restart or a shard move, the new host may take an hour to find a stuck post.
      - alert: HardtackEntityPostsStuck
        expr: max without (instance) (max_over_time(hardtack_entity_posts_stuck[65m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "posts of the entities {{ $labels.type }} keep failing, or are set aside"
          description: "`hardtack entities posts {{ $labels.type }} --failing` lists them with their errors. Repair the cause, or cancel the post; see docs/data.md#a-post-that-fails. The alert ends 65 minutes later."
      - alert: HardtackJobReportsStuck
        expr: max without (instance, pod) (max_over_time(hardtack_jobs_report_stuck[65m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.entity }} keeps failing to accept the outcome of a job of the queue {{ $labels.queue }}, which can hold up the outcomes for its whole type"
          description: "`hardtack entities posts hardtack.jobs/{{ $labels.queue }} --failing` shows the errors. Repair the entity's `then` or `otherwise`; see docs/jobs.md#a-report-that-fails. The alert ends 65 minutes later."
      # A queue exports no metrics between a move and its next call, which it makes itself within a minute.
      - alert: HardtackJobsFailed
        expr: max without (instance, pod) (max_over_time(hardtack_jobs_failed[3m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "jobs of the queue {{ $labels.queue }} have failed"
          description: "`hardtack jobs ls {{ $labels.queue }} --failed` lists them with their errors. Retry or delete them; see docs/jobs.md#failed-jobs. The alert ends three minutes later."
      - alert: HardtackJobsWithoutWorker
        expr: max without (instance, pod) (hardtack_jobs_unserved_seconds) >= 60
        labels: {severity: critical}
        annotations:
          summary: "a due job of the queue {{ $labels.queue }} has waited a minute without a worker"
          description: "Start a worker. If one runs, look for HT-JOB-UNSERVED in its log, and for a misspelt queue in `hardtack jobs`."
      - alert: HardtackJobsLate
        expr: max without (instance, pod) (hardtack_jobs_oldest_due_seconds >= 900 and hardtack_jobs_slots > 0 and hardtack_jobs_paused == 0)
        labels: {severity: warning}
        annotations:
          summary: "a due job of the queue {{ $labels.queue }} has waited 15 minutes, although the queue has workers"
          description: "`hardtack jobs ls {{ $labels.queue }} --pending` shows what runs and what waits. Add workers or slots, or cancel the jobs that hang."
      - alert: HardtackJobsPaused
        expr: max without (instance, pod) (last_over_time(hardtack_jobs_paused[3m])) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "the queue {{ $labels.queue }} has been paused for an hour"
          description: "None of its jobs starts until you run `hardtack jobs resume {{ $labels.queue }}`."
      - alert: HardtackJobLaneHeldUp
        expr: max without (instance, pod) (max_over_time(hardtack_jobs_held_up_seconds[3m]) >= 3600 unless max_over_time(hardtack_jobs_paused[3m]) > 0)
        labels: {severity: warning}
        annotations:
          summary: "one job has held up an ordered lane of the queue {{ $labels.queue }} for an hour"
          description: "`hardtack jobs lanes {{ $labels.queue }}` shows which lanes are held up, and `hardtack jobs ls {{ $labels.queue }} --lane LANE` shows the job with its error. Repair the cause, or cancel the job. The alert ends three minutes later."
      - alert: HardtackJobRowsDamaged
        expr: max without (instance, pod) (max_over_time(hardtack_jobs_damaged[3m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "the queue {{ $labels.queue }} has found damaged rows, so jobs may be lost and a lane may be waiting"
          description: "HT-JOB-DAMAGED in the log names each row, and says what has happened to it. Remove a damaged pending job with `hardtack jobs cancel {{ $labels.queue }} --place PLACE`, and check the storage."
      # The second term catches a supervisor that gave up before the first scrape.
      # A single burst of restarts, as when one node is upgraded, is too short to trigger the alert.
      # A rolling upgrade can trigger it, if it keeps causing restarts for more than about two minutes.
      - alert: HardtackSupervisorInTrouble
        expr: increase(hardtack_supervisors_given_up_total[1h]) > 0 or (hardtack_supervisors_given_up_total > 0 unless hardtack_supervisors_given_up_total offset 1h) or increase(hardtack_supervisor_restarts_total[3m]) > 0 or hardtack_children_waiting > 0 or hardtack_children_held_back > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a supervisor on {{ $labels.instance }} has given up, keeps restarting children, or cannot start them"
          description: "`hardtack top` names the supervisor, and `hardtack inspect` shows its children with their last errors. If it has given up, read the log before HT-SUPERVISOR-GIVE-UP."
      - alert: HardtackSubprocessCrashes
        expr: increase(hardtack_subprocess_crashes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the subprocess {{ $labels.subprocess }} on {{ $labels.instance }} has crashed"
          description: "`hardtack subprocesses {{ $labels.subprocess }}` shows the signal, the actor and the backtrace. Fix the bug, and run `hardtack upgrade`."
      - alert: HardtackSubprocessDown
        expr: hardtack_subprocess_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the subprocess {{ $labels.subprocess }} on {{ $labels.instance }} does not start again"
          description: "`hardtack subprocesses {{ $labels.subprocess }}` shows why. Remove the cause, or run `hardtack upgrade` or `hardtack rollback`."
      - alert: HardtackSubprocessRolledBack
        expr: increase(hardtack_subprocess_rollbacks_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the subprocess {{ $labels.subprocess }} on {{ $labels.instance }} was rolled back"
          description: "HT-SUBPROCESS-ROLLED-BACK in the log says why. Replace the file, because a restart of the node would run the bad code again."
