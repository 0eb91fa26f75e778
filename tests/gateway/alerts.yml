# SPDX-License-Identifier: Apache-2.0
# `promtool test rules` runs this file against the alerts that are shipped.
rule_files: [../../config/alerts.yml]
tests:
  - name: an alert fires when the last node has left the discovery, and not before the first has come
    interval: 1m
    input_series:
      - series: up{job="hardtack", instance="a"}
        values: _x20 1x9 stale
      - series: up{job="hardtack", instance="b"}
        values: _x20 1x29 stale _x20 1x20
    alert_rule_test:
      - {eval_time: 15m, alertname: HardtackNodesVanished, exp_alerts: []}
      - {eval_time: 45m, alertname: HardtackNodesVanished, exp_alerts: []}
      - eval_time: 60m
        alertname: HardtackNodesVanished
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus finds no node any more
              description: All nodes have left its discovery within the last day, so no other alert can fire. Look for pending or evicted pods.
      - {eval_time: 80m, alertname: HardtackNodesVanished, exp_alerts: []}
  - name: a stuck post raises one alert, which outlasts a move and ends after the repair
    interval: 1m
    input_series:
      # The post is stuck from minute 10.  Its host ends at minute 20.
      - series: hardtack_entity_posts_stuck{instance="a", type="order"}
        values: 0x9 1x9 stale
      # The next host tries the post an hour later.  It is repaired at minute 90.
      - series: hardtack_entity_posts_stuck{instance="b", type="order"}
        values: 0x79 1x9 0x100
      - series: hardtack_entity_posts_stuck{instance="b", type="cart"}
        values: 0x190
    alert_rule_test:
      - {eval_time: 9m, alertname: HardtackEntityPostsStuck, exp_alerts: []}
      - &fires
        eval_time: 10m
        alertname: HardtackEntityPostsStuck
        exp_alerts:
          - exp_labels: {severity: warning, type: order}
            exp_annotations:
              summary: posts of the entities order keep failing, or are set aside
              description: "`hardtack entities posts order --failing` lists them with their errors. Repair the cause, or cancel the post; see docs/data.md#a-post-that-fails. The alert ends 65 minutes later."
      - {<<: *fires, eval_time: 79m}
      - {<<: *fires, eval_time: 81m}
      - {eval_time: 156m, alertname: HardtackEntityPostsStuck, exp_alerts: []}
  - name: each lasting trouble of a supervisor raises the alert, but an upgrade and a brief wait do not
    interval: 1m
    input_series:
      - {series: 'hardtack_supervisor_restarts_total{instance="loop"}', values: 0+1x12 12x100}
      - {series: 'hardtack_supervisor_restarts_total{instance="upgrade"}', values: 0x3 37x100}
      - {series: 'hardtack_supervisors_given_up_total{instance="early"}', values: 1x100}
      - {series: 'hardtack_supervisors_given_up_total{instance="late"}', values: 0x69 1x30}
      - {series: 'hardtack_children_waiting{instance="waits"}', values: 37x12 0x100}
      - {series: 'hardtack_children_waiting{instance="starts"}', values: 0x6 37x3 0x100}
      - {series: 'hardtack_children_held_back{instance="held"}', values: 1x12 0x100}
    alert_rule_test:
      - eval_time: 10m
        alertname: HardtackSupervisorInTrouble
        exp_alerts:
          - exp_labels: {severity: warning, instance: loop}
            exp_annotations:
              summary: a supervisor on loop has given up, keeps restarting children, or cannot start them
              description: &advice "`hardtack top` names the supervisor, and `hardtack inspect` shows its children with their last errors. If it has given up, read the log before HT-SUPERVISOR-GIVE-UP."
          - exp_labels: {severity: warning, instance: early}
            exp_annotations:
              summary: a supervisor on early has given up, keeps restarting children, or cannot start them
              description: *advice
          - exp_labels: {severity: warning, instance: waits}
            exp_annotations:
              summary: a supervisor on waits has given up, keeps restarting children, or cannot start them
              description: *advice
          - exp_labels: {severity: warning, instance: held}
            exp_annotations:
              summary: a supervisor on held has given up, keeps restarting children, or cannot start them
              description: *advice
      - {eval_time: 65m, alertname: HardtackSupervisorInTrouble, exp_alerts: []}
      - eval_time: 80m
        alertname: HardtackSupervisorInTrouble
        exp_alerts:
          - exp_labels: {severity: warning, instance: late}
            exp_annotations:
              summary: a supervisor on late has given up, keeps restarting children, or cannot start them
              description: *advice
  - name: a certificate raises an alert from 14 days before its end until it is renewed
    interval: 1m
    input_series:
      # It ends 14 days after minute 10, and is renewed at minute 21.
      - series: hardtack_certificate_expiry_time_seconds{instance="a", of="node"}
        values: 1210200x20 9000000x20
    alert_rule_test:
      - {eval_time: 9m, alertname: HardtackCertificateExpires, exp_alerts: []}
      - eval_time: 11m
        alertname: HardtackCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, of: node}
            exp_annotations:
              summary: the certificate of the node on a expires within 14 days
              description: Replace its files, and reload.
      - {eval_time: 22m, alertname: HardtackCertificateExpires, exp_alerts: []}
  - name: failed jobs raise one alert, which outlasts a move and ends after they are retried
    interval: 1m
    input_series:
      # A job fails at minute 10.  The queue's host ends at minute 20, and the job is retried at minute 31.
      - {series: 'hardtack_jobs_failed{instance="a", queue="mail"}', values: 0x9 1x9 stale}
      - {series: 'hardtack_jobs_failed{instance="b", queue="mail"}', values: _x21 1x9 0x20}
      - {series: 'hardtack_jobs_failed{instance="b", queue="video"}', values: 0x50}
    alert_rule_test:
      - {eval_time: 9m, alertname: HardtackJobsFailed, exp_alerts: []}
      - &failed
        eval_time: 10m
        alertname: HardtackJobsFailed
        exp_alerts:
          - exp_labels: {severity: warning, queue: mail}
            exp_annotations:
              summary: jobs of the queue mail have failed
              description: "`hardtack jobs ls mail --failed` lists them with their errors. Retry or delete them; see docs/jobs.md#failed-jobs. The alert ends three minutes later."
      - {<<: *failed, eval_time: 20m}
      - {<<: *failed, eval_time: 21m}
      - {eval_time: 34m, alertname: HardtackJobsFailed, exp_alerts: []}
  - name: a stuck report raises an alert that names its entity
    interval: 1m
    input_series:
      - {series: 'hardtack_jobs_report_stuck{instance="a", queue="mail", entity="invoice/7"}', values: _ 1x5}
    alert_rule_test:
      - eval_time: 2m
        alertname: HardtackJobReportsStuck
        exp_alerts:
          - exp_labels: {severity: warning, queue: mail, entity: invoice/7}
            exp_annotations:
              summary: invoice/7 keeps failing to accept the outcome of a job of the queue mail, which can hold up the outcomes for its whole type
              description: "`hardtack entities posts hardtack.jobs/mail --failing` shows the errors. Repair the entity's `then` or `otherwise`; see docs/jobs.md#a-report-that-fails. The alert ends 65 minutes later."
  - name: a due job without a worker raises an alert after a minute, but the restart of a worker does not
    interval: 1m
    input_series:
      - {series: 'hardtack_jobs_unserved_seconds{instance="a", queue="mial"}', values: 0 30+60x3 0x5}
      - {series: 'hardtack_jobs_unserved_seconds{instance="a", queue="mail"}', values: 0 0 45 0x7}
    alert_rule_test:
      - {eval_time: 1m, alertname: HardtackJobsWithoutWorker, exp_alerts: []}
      - eval_time: 2m
        alertname: HardtackJobsWithoutWorker
        exp_alerts:
          - exp_labels: {severity: critical, queue: mial}
            exp_annotations:
              summary: a due job of the queue mial has waited a minute without a worker
              description: Start a worker. If one runs, look for HT-JOB-UNSERVED in its log, and for a misspelt queue in `hardtack jobs`.
      - {eval_time: 5m, alertname: HardtackJobsWithoutWorker, exp_alerts: []}
  - name: a late job raises an alert, unless its queue is paused or has no workers
    interval: 1m
    input_series:
      - {series: 'hardtack_jobs_oldest_due_seconds{instance="a", queue="mail"}', values: 0+60x20 0x5}
      - {series: 'hardtack_jobs_slots{instance="a", queue="mail"}', values: 4x30}
      - {series: 'hardtack_jobs_paused{instance="a", queue="mail"}', values: 0x30}
      - {series: 'hardtack_jobs_oldest_due_seconds{instance="a", queue="paused"}', values: 0+60x30}
      - {series: 'hardtack_jobs_slots{instance="a", queue="paused"}', values: 4x30}
      - {series: 'hardtack_jobs_paused{instance="a", queue="paused"}', values: 1x30}
      - {series: 'hardtack_jobs_oldest_due_seconds{instance="a", queue="unserved"}', values: 0+60x30}
      - {series: 'hardtack_jobs_slots{instance="a", queue="unserved"}', values: 0x30}
      - {series: 'hardtack_jobs_paused{instance="a", queue="unserved"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 14m, alertname: HardtackJobsLate, exp_alerts: []}
      - eval_time: 15m
        alertname: HardtackJobsLate
        exp_alerts:
          - exp_labels: {severity: warning, queue: mail}
            exp_annotations:
              summary: a due job of the queue mail has waited 15 minutes, although the queue has workers
              description: "`hardtack jobs ls mail --pending` shows what runs and what waits. Add workers or slots, or cancel the jobs that hang."
      - {eval_time: 22m, alertname: HardtackJobsLate, exp_alerts: []}
  - name: a pause raises an alert after an hour, even if the queue moves meanwhile
    interval: 1m
    input_series:
      - {series: 'hardtack_jobs_paused{instance="a", queue="mail"}', values: 1x29 stale}
      - {series: 'hardtack_jobs_paused{instance="b", queue="mail"}', values: _x32 1x37 0x9}
      - {series: 'hardtack_jobs_paused{instance="b", queue="video"}', values: 1x50 0x30}
    alert_rule_test:
      - {eval_time: 59m, alertname: HardtackJobsPaused, exp_alerts: []}
      - eval_time: 61m
        alertname: HardtackJobsPaused
        exp_alerts:
          - exp_labels: {severity: warning, queue: mail}
            exp_annotations:
              summary: the queue mail has been paused for an hour
              description: None of its jobs starts until you run `hardtack jobs resume mail`.
      - {eval_time: 72m, alertname: HardtackJobsPaused, exp_alerts: []}
  - name: a lane that is held up for an hour raises an alert, unless its queue is paused
    interval: 1m
    input_series:
      - {series: 'hardtack_jobs_held_up_seconds{instance="a", queue="hooks"}', values: 0+60x65 0x9}
      - {series: 'hardtack_jobs_paused{instance="a", queue="hooks"}', values: 0x80}
      - {series: 'hardtack_jobs_held_up_seconds{instance="a", queue="paused"}', values: 0+60x80}
      - {series: 'hardtack_jobs_paused{instance="a", queue="paused"}', values: 1x80}
    alert_rule_test:
      - {eval_time: 59m, alertname: HardtackJobLaneHeldUp, exp_alerts: []}
      - eval_time: 60m
        alertname: HardtackJobLaneHeldUp
        exp_alerts:
          - exp_labels: {severity: warning, queue: hooks}
            exp_annotations:
              summary: one job has held up an ordered lane of the queue hooks for an hour
              description: "`hardtack jobs lanes hooks` shows which lanes are held up, and `hardtack jobs ls hooks --lane LANE` shows the job with its error. Repair the cause, or cancel the job. The alert ends three minutes later."
      - {eval_time: 70m, alertname: HardtackJobLaneHeldUp, exp_alerts: []}
  - name: a damaged row raises an alert
    interval: 1m
    input_series:
      - {series: 'hardtack_jobs_damaged{instance="a", queue="mail"}', values: 0 0 1x5 0x9}
    alert_rule_test:
      - {eval_time: 1m, alertname: HardtackJobRowsDamaged, exp_alerts: []}
      - eval_time: 2m
        alertname: HardtackJobRowsDamaged
        exp_alerts:
          - exp_labels: {severity: critical, queue: mail}
            exp_annotations:
              summary: the queue mail has found damaged rows, so jobs may be lost and a lane may be waiting
              description: "HT-JOB-DAMAGED in the log names each row, and says what has happened to it. Remove a damaged pending job with `hardtack jobs cancel mail --place PLACE`, and check the storage."
      - {eval_time: 12m, alertname: HardtackJobRowsDamaged, exp_alerts: []}
