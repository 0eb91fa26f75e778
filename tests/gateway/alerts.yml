# SPDX-License-Identifier: Apache-2.0
# `promtool test rules` runs this file against the alerts that are shipped.
rule_files: [../../config/alerts.yml]
tests:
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
              description: "`hardtack entities posts order --failing` lists them with their errors."
      - {<<: *fires, eval_time: 79m}
      - {<<: *fires, eval_time: 81m}
      - {eval_time: 156m, alertname: HardtackEntityPostsStuck, exp_alerts: []}
