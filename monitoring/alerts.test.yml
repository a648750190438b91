# `promtool test rules monitoring/alerts.test.yml`: three nodes, and what each fault sets off.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a cluster that works sets off nothing, also while it sleeps
    interval: 1m
    input_series:
      - { series: 'timberline_node_up{cluster="main",node="1",region="weur"}', values: "1x60" }
      - { series: 'timberline_node_up{cluster="main",node="2",region="enam"}', values: "1x60" }
      - { series: 'timberline_node_up{cluster="main",node="3",region="wnam"}', values: "1x60" }
      - { series: 'timberline_node_leader_changes_total{cluster="main",node="2",region="enam"}', values: "0x20 1x40" }
      - { series: 'timberline_node_storage_bytes{cluster="main",node="1",region="weur"}', values: "5000000000x60" }
      - { series: 'timberline_node_storage_limit_bytes{cluster="main",node="1",region="weur"}', values: "10000000000x60" }
      - { series: 'timberline_consumer_lag_records{cluster="main",log="orders",consumer="slow"}', values: "900x60" }
      - { series: 'timberline_consumer_position{cluster="main",log="orders",consumer="slow"}', values: "0+1x60" }
      - { series: 'timberline_consumer_lag_records{cluster="main",log="orders",consumer="done"}', values: "0x60" }
      - { series: 'timberline_consumer_position{cluster="main",log="orders",consumer="done"}', values: "7x60" }
    alert_rule_test:
      - { eval_time: 50m, alertname: TimberlineNoMetrics }
      - { eval_time: 50m, alertname: TimberlineBrokenLink }
      - { eval_time: 25m, alertname: TimberlineUnsteadyLeadership }
      - { eval_time: 50m, alertname: TimberlineSlowAppends }
      - { eval_time: 50m, alertname: TimberlineOverloaded }
      - { eval_time: 50m, alertname: TimberlineShardHasSplit }
      - { eval_time: 50m, alertname: TimberlineStorageAlmostFull }
      - { eval_time: 50m, alertname: TimberlineDamagedEntries }
      - { eval_time: 50m, alertname: TimberlineConsumerStandsStill }

  - name: node 1 of one shard is not node 1 of another
    interval: 1m
    input_series:
      - { series: 'timberline_node_up{cluster="main",shard="0",node="1",region="weur"}', values: "1x40" }
      - { series: 'timberline_node_up{cluster="main",shard="8",node="1",region="weur"}', values: "0x40" }
      - { series: 'timberline_node_peer_call_failures_total{cluster="main",shard="8",node="2",region="enam",peer="1"}', values: "0+60x40" }
    alert_rule_test:
      - { eval_time: 35m, alertname: TimberlineBrokenLink }

  - name: an outage of one shard counts although its cause changes, but an election does not
    interval: 1m
    input_series:
      - { series: 'timberline_verdict{cluster="main",shard="0",kind="no-leader",level="down",must_act="true",runbook="no-leader"}', values: "_x6 1 stale" }
      - { series: 'timberline_verdict{cluster="main",shard="8",kind="no-leader",level="down",must_act="true",runbook="no-leader"}', values: "_x5 1 stale 1" }
      - { series: 'timberline_verdict{cluster="main",shard="8",kind="no-majority",level="down",must_act="true",runbook="no-leader",node="1"}', values: "_x6 1 stale" }
    alert_rule_test:
      - { eval_time: 5m, alertname: TimberlineDown }
      - eval_time: 7m
        alertname: TimberlineDown
        exp_alerts:
          - exp_labels: { severity: critical, cluster: main, shard: 8 }
            exp_annotations:
              summary: The cluster main (shard 8) takes no appends, so run `timberline status` to see why.
              runbook: docs/guides/incidents.md#verdicts

  - name: a failed backup and a stopped handler need an operator, and a sick node only warns
    interval: 1m
    input_series:
      - { series: 'timberline_verdict{cluster="main",kind="backup-failed",level="warning",must_act="true",runbook="a-scheduled-backup-is-missing"}', values: "1x20 stale" }
      - { series: 'timberline_verdict{cluster="main",kind="handler-stopped",level="warning",must_act="true",handler="bill",runbook="a-handler-fails"}', values: "1x20 stale" }
      - { series: 'timberline_verdict{cluster="main",kind="node-sick",level="warning",must_act="false",reason="slow-writes",runbook="a-member-is-sick",node="2"}', values: "1x20 stale" }
    alert_rule_test:
      - { eval_time: 1m, alertname: TimberlineNeedsOperator }
      - { eval_time: 9m, alertname: TimberlineDegraded }
      - { eval_time: 15m, alertname: TimberlineDown }
      - eval_time: 15m
        alertname: TimberlineNeedsOperator
        exp_alerts:
          - exp_labels: { severity: critical, cluster: main, kind: backup-failed, runbook: a-scheduled-backup-is-missing }
            exp_annotations:
              summary: The cluster main reports backup-failed, so do what `timberline status` says.
              runbook: docs/guides/incidents.md#a-scheduled-backup-is-missing
          - exp_labels: { severity: critical, cluster: main, kind: handler-stopped, handler: bill, runbook: a-handler-fails }
            exp_annotations:
              summary: The cluster main reports handler-stopped in the handler bill, so do what `timberline status` says.
              runbook: docs/guides/incidents.md#a-handler-fails
      - eval_time: 15m
        alertname: TimberlineDegraded
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, kind: node-sick, reason: slow-writes, node: 2, runbook: a-member-is-sick }
            exp_annotations:
              summary: The cluster main copes with node-sick (slow-writes) at node 2, so see `timberline status` if it goes on.
              runbook: docs/guides/incidents.md#a-member-is-sick
      - { eval_time: 22m, alertname: TimberlineNeedsOperator }
      - { eval_time: 22m, alertname: TimberlineDegraded }

  - name: a link is broken between nodes that work; calls to a dead node do not count
    interval: 1m
    input_series:
      - { series: 'timberline_node_up{cluster="main",node="2",region="enam"}', values: "1x40" }
      - { series: 'timberline_node_up{cluster="main",node="3",region="wnam"}', values: "0x40" }
      - { series: 'timberline_node_peer_call_failures_total{cluster="main",node="1",region="weur",peer="2"}', values: "0+10x40" }
      - { series: 'timberline_node_peer_call_failures_total{cluster="main",node="1",region="weur",peer="3"}', values: "0+10x40" }
    alert_rule_test:
      - eval_time: 30m
        alertname: TimberlineBrokenLink
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, node: 1, peer: 2 }
            exp_annotations:
              summary: Node 1 of main loses calls to node 2, which works, so move leadership to a better connected node.
              runbook: docs/guides/incidents.md#the-leader-keeps-changing

  - name: appends are slow and refused, and the storage is almost full
    interval: 1m
    input_series:
      - { series: 'timberline_node_up{cluster="main",node="1",region="weur"}', values: "1x40" }
      - { series: 'timberline_node_append_duration_seconds_bucket{cluster="main",node="1",region="weur",le="1"}', values: "0+50x40" }
      - { series: 'timberline_node_append_duration_seconds_bucket{cluster="main",node="1",region="weur",le="2.5"}', values: "0+100x40" }
      - { series: 'timberline_node_append_duration_seconds_bucket{cluster="main",node="1",region="weur",le="+Inf"}', values: "0+100x40" }
      - { series: 'timberline_node_failures_total{cluster="main",node="1",region="weur",reason="busy"}', values: "0+60x40" }
      - { series: 'timberline_node_failures_total{cluster="main",node="1",region="weur",reason="not-leader"}', values: "0+60x40" }
      - { series: 'timberline_node_storage_bytes{cluster="main",node="1",region="weur"}', values: "9600000000x40" }
      - { series: 'timberline_node_storage_limit_bytes{cluster="main",node="1",region="weur"}', values: "10000000000x40" }
    alert_rule_test:
      - eval_time: 30m
        alertname: TimberlineSlowAppends
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main }
            exp_annotations:
              summary: One of 100 appends to main takes 2.47s or longer, so see which member is slow or how large the load is.
              runbook: docs/guides/incidents.md#appends-are-slow-or-refused
      - eval_time: 30m
        alertname: TimberlineOverloaded
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, reason: busy }
            exp_annotations:
              summary: The cluster main refuses requests (busy), so send less, send larger batches, or move logs to another Worker.
              runbook: docs/guides/incidents.md#appends-are-slow-or-refused
      - eval_time: 1m
        alertname: TimberlineStorageAlmostFull
        exp_alerts:
          - exp_labels: { severity: critical, cluster: main, node: 1, region: weur }
            exp_annotations:
              summary: Node 1 of main has used 96% of its storage, and at 100 % the cluster takes no more records, so trim or delete logs now.
              runbook: docs/guides/incidents.md#storage-is-full

  - name: the first split and a later one are told for a while, but not a new cluster or a shard that was out of sight
    interval: 1m
    input_series:
      - { series: 'timberline_node_up{cluster="main",node="1",region="weur"}', values: "1x19 stale" }
      - { series: 'timberline_node_up{cluster="main",shard="0",node="1",region="weur"}', values: "_x20 1x70" }
      - { series: 'timberline_shards{cluster="main"}', values: "_x20 2x29 3x40" }
      - { series: 'timberline_node_up{cluster="new",shard="0",node="1",region="weur"}', values: "_x20 1x70" }
      - { series: 'timberline_shards{cluster="new"}', values: "_x20 8x14 4x4 8x50" }
    alert_rule_test:
      - eval_time: 25m
        alertname: TimberlineShardHasSplit
        exp_alerts:
          - exp_labels: { severity: info, cluster: main }
            exp_annotations:
              summary: A shard of the cluster main has split, so see whether you expect the load and the cost of 2 shards.
              runbook: docs/guides/incidents.md#a-shard-has-split
      - { eval_time: 45m, alertname: TimberlineShardHasSplit }
      - eval_time: 52m
        alertname: TimberlineShardHasSplit
        exp_alerts:
          - exp_labels: { severity: info, cluster: main }
            exp_annotations:
              summary: A shard of the cluster main has split, so see whether you expect the load and the cost of 3 shards.
              runbook: docs/guides/incidents.md#a-shard-has-split

  - name: a member is replaced
    interval: 1m
    input_series:
      - { series: 'timberline_replacements_total{cluster="main"}', values: "0x20 1x90" }
    alert_rule_test:
      - { eval_time: 15m, alertname: TimberlineMemberReplaced }
      - eval_time: 30m
        alertname: TimberlineMemberReplaced
        exp_alerts:
          - exp_labels: { severity: info, cluster: main }
            exp_annotations:
              summary: The cluster main has replaced a damaged or empty node by itself, so look at the Worker's log if that happens often.
              runbook: docs/guides/incidents.md#a-member-was-replaced
      - { eval_time: 100m, alertname: TimberlineMemberReplaced }

  - name: a call fails
    interval: 1m
    input_series:
      - { series: 'timberline_handler_last_failed_call_timestamp_seconds{cluster="main",handler="ledger"}', values: "0x10 630x30" }
    alert_rule_test:
      - { eval_time: 10m, alertname: TimberlineCallsFail }
      - eval_time: 12m
        alertname: TimberlineCallsFail
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, handler: ledger }
            exp_annotations:
              summary: The handler ledger in main has given up on a call, so look at its error.
              runbook: docs/guides/incidents.md#calls-fail
      - { eval_time: 27m, alertname: TimberlineCallsFail }

  - name: a handler is renamed, beside one that has a burst
    interval: 1m
    input_series:
      - { series: 'timberline_handler_held_back_records{cluster="main",handler="old"}', values: "0x10 70x20" }
      - { series: 'timberline_handler_held_back_records{cluster="main",handler="busy"}', values: "0x20 900x10" }
    alert_rule_test:
      - { eval_time: 25m, alertname: TimberlineHandlerHoldsRetention }
      - eval_time: 27m
        alertname: TimberlineHandlerHoldsRetention
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, handler: old }
            exp_annotations:
              summary: The handler old in main keeps 70 records of a log past their retention, so let it catch up before the log refuses appends.
              runbook: docs/guides/incidents.md#a-handler-holds-retention-back

  - name: a consumer has stopped
    interval: 1m
    input_series:
      - { series: 'timberline_consumer_lag_records{cluster="main",log="orders",consumer="billing"}', values: "0x10 0+5x50" }
      - { series: 'timberline_consumer_position{cluster="main",log="orders",consumer="billing"}', values: "0+1x10 10x50" }
    alert_rule_test:
      - { eval_time: 44m, alertname: TimberlineConsumerStandsStill }
      - eval_time: 50m
        alertname: TimberlineConsumerStandsStill
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, log: orders, consumer: billing }
            exp_annotations:
              summary: The consumer billing of the log orders in main lacks 195 records and does not move, so see whether its program works.
              runbook: docs/guides/incidents.md#a-consumer-is-stuck

  - name: no metrics arrive
    alert_rule_test:
      - eval_time: 6m
        alertname: TimberlineNoMetrics
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: Prometheus gets no metrics of any cluster, so look whether the Worker answers and the scrape's token is valid.
              runbook: docs/guides/incidents.md#no-metrics
