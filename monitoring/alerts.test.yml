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
      - { series: 'timberline_node_leader{cluster="main",node="1",region="weur"}', values: "1x60" }
      - { series: 'timberline_node_leader{cluster="main",node="2",region="enam"}', values: "0x60" }
      - { series: 'timberline_node_leader_changes_total{cluster="main",node="2",region="enam"}', values: "0x20 1x40" }
      - { series: 'timberline_node_lag_entries{cluster="main",node="2",region="enam"}', values: "3x60" }
      - { series: 'timberline_node_storage_bytes{cluster="main",node="1",region="weur"}', values: "5000000000x60" }
      - { series: 'timberline_node_storage_limit_bytes{cluster="main",node="1",region="weur"}', values: "10000000000x60" }
      - { series: 'timberline_node_storage_full{cluster="main",node="1",region="weur"}', values: "0x60" }
      - { series: 'timberline_node_archive_failures_total{cluster="main",node="1",region="weur"}', values: "0x20 3x40" }
      - { series: 'timberline_consumer_lag_records{cluster="main",log="orders",consumer="slow"}', values: "900x60" }
      - { series: 'timberline_consumer_position{cluster="main",log="orders",consumer="slow"}', values: "0+1x60" }
      - { series: 'timberline_consumer_lag_records{cluster="main",log="orders",consumer="done"}', values: "0x60" }
      - { series: 'timberline_consumer_position{cluster="main",log="orders",consumer="done"}', values: "7x60" }
    alert_rule_test:
      - { eval_time: 50m, alertname: TimberlineNoMetrics }
      - { eval_time: 50m, alertname: TimberlineNoLeader }
      - { eval_time: 50m, alertname: TimberlineMemberDown }
      - { eval_time: 50m, alertname: TimberlineMemberBehind }
      - { eval_time: 50m, alertname: TimberlineBrokenLink }
      - { eval_time: 25m, alertname: TimberlineUnsteadyLeadership }
      - { eval_time: 50m, alertname: TimberlineSlowAppends }
      - { eval_time: 50m, alertname: TimberlineOverloaded }
      - { eval_time: 50m, alertname: TimberlineShardHasSplit }
      - { eval_time: 50m, alertname: TimberlineStorageFillsUp }
      - { eval_time: 50m, alertname: TimberlineStorageAlmostFull }
      - { eval_time: 50m, alertname: TimberlineStorageFull }
      - { eval_time: 50m, alertname: TimberlineDamagedRows }
      - { eval_time: 50m, alertname: TimberlineDamagedEntries }
      - { eval_time: 35m, alertname: TimberlineArchiveFails }
      - { eval_time: 50m, alertname: TimberlineConsumerStandsStill }

  - name: two of three nodes are lost, and the third leads no more
    interval: 1m
    input_series:
      - { series: 'timberline_node_up{cluster="main",node="1",region="weur"}', values: "1x5 0x20" }
      - { series: 'timberline_node_up{cluster="main",node="2",region="enam"}', values: "1x5 0x20" }
      - { series: 'timberline_node_up{cluster="main",node="3",region="wnam"}', values: "1x25" }
      - { series: 'timberline_node_leader{cluster="main",node="1",region="weur"}', values: "1x5 stale" }
      - { series: 'timberline_node_leader{cluster="main",node="3",region="wnam"}', values: "0x25" }
      - { series: 'timberline_node_up{cluster="other",node="1",region="weur"}', values: "1x25" }
      - { series: 'timberline_node_leader{cluster="other",node="1",region="weur"}', values: "1x25" }
    alert_rule_test:
      - { eval_time: 5m, alertname: TimberlineNoLeader }
      - eval_time: 8m
        alertname: TimberlineNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, cluster: main }
            exp_annotations:
              summary: The cluster main has no leader and takes no appends, so bring back a majority of its members.
              runbook: docs/guides/incidents.md#no-leader
      - eval_time: 20m
        alertname: TimberlineMemberDown
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, node: 1, region: weur }
            exp_annotations:
              summary: Node 1 of main (weur) does not answer, so replace it if its region does not come back.
              runbook: docs/guides/incidents.md#a-member-is-down
          - exp_labels: { severity: warning, cluster: main, node: 2, region: enam }
            exp_annotations:
              summary: Node 2 of main (enam) does not answer, so replace it if its region does not come back.
              runbook: docs/guides/incidents.md#a-member-is-down

  - name: a shard without a leader is not hidden by one that works, and node 1 of one shard is not node 1 of another
    interval: 1m
    input_series:
      - { series: 'timberline_node_up{cluster="main",shard="0",node="1",region="weur"}', values: "1x40" }
      - { series: 'timberline_node_leader{cluster="main",shard="0",node="1",region="weur"}', values: "1x40" }
      - { series: 'timberline_node_up{cluster="main",shard="8",node="1",region="weur"}', values: "0x40" }
      - { series: 'timberline_node_lag_entries{cluster="main",shard="8",node="1",region="weur"}', values: "9000x40" }
      - { series: 'timberline_node_peer_call_failures_total{cluster="main",shard="8",node="2",region="enam",peer="1"}', values: "0+60x40" }
    alert_rule_test:
      - { eval_time: 35m, alertname: TimberlineMemberBehind }
      - { eval_time: 35m, alertname: TimberlineBrokenLink }
      - eval_time: 35m
        alertname: TimberlineNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, cluster: main, shard: 8 }
            exp_annotations:
              summary: The cluster main (shard 8) has no leader and takes no appends, so bring back a majority of its members.
              runbook: docs/guides/incidents.md#no-leader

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
      - { series: 'timberline_node_storage_full{cluster="main",node="1",region="weur"}', values: "0x20 1x20" }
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
      - { eval_time: 19m, alertname: TimberlineStorageFull }
      - eval_time: 30m
        alertname: TimberlineStorageFull
        exp_alerts:
          - exp_labels: { severity: critical, cluster: main }
            exp_annotations:
              summary: The storage of the cluster main is full and it refuses records, so trim or delete logs.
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

  - name: a long copy is normal, but not a long bootstrap, or a shard that can't split
    interval: 1m
    input_series:
      - { series: 'timberline_shard_split_step_seconds{cluster="main",shard="0",into="2",step="copying"}', values: "0+60x30" }
      - { series: 'timberline_shard_split_step_seconds{cluster="main",shard="4",into="6",step="bootstrapping"}', values: "0+60x30" }
      - { series: 'timberline_shard_overloaded{cluster="main",shard="c",threshold="load",reason="uneven"}', values: "1x30" }
      - { series: 'timberline_shard_overloaded{cluster="eu",shard="0",threshold="storage",reason="shards-max"}', values: "1x30" }
    alert_rule_test:
      - { eval_time: 4m, alertname: TimberlineSplitIsStuck }
      - eval_time: 20m
        alertname: TimberlineSplitIsStuck
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, shard: 4, into: 6, step: bootstrapping }
            exp_annotations:
              summary: The split of shard 4 of main has been bootstrapping for 20m 0s, so see which node it waits for.
              runbook: docs/guides/incidents.md#a-split-is-stuck
      - { eval_time: 10m, alertname: TimberlineCannotSplit }
      - eval_time: 20m
        alertname: TimberlineCannotSplit
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, shard: c, threshold: load, reason: uneven }
            exp_annotations:
              summary: Shard c of main is over its load threshold and does not split, so spread what its largest or busiest log gets over more logs.
              runbook: docs/guides/incidents.md#an-overloaded-shard-does-not-split
          - exp_labels: { severity: warning, cluster: eu, shard: 0, threshold: storage, reason: shards-max }
            exp_annotations:
              summary: Shard 0 of eu is over its storage threshold and does not split, so put new logs into the cluster of another Worker.
              runbook: docs/guides/incidents.md#an-overloaded-shard-does-not-split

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

  - name: the archive fails for longer than a moment
    interval: 1m
    input_series:
      - { series: 'timberline_node_archive_failures_total{cluster="main",node="1",region="weur"}', values: "0x5 1+2x30" }
    alert_rule_test:
      - { eval_time: 14m, alertname: TimberlineArchiveFails }
      - eval_time: 20m
        alertname: TimberlineArchiveFails
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main }
            exp_annotations:
              summary: The cluster main can't use its archive, so old records can't be read and the nodes fill up.
              runbook: docs/guides/incidents.md#the-archive-fails

  - name: a handler gets into trouble, beside one that is paused and one that is busy
    interval: 1m
    input_series:
      - { series: 'timberline_handler_paused{cluster="main",handler="invoicing"}', values: "0x30" }
      - { series: 'timberline_handler_paused{cluster="main",handler="paused"}', values: "1x30" }
      - { series: 'timberline_handler_lag_seconds{cluster="main",handler="busy"}', values: "20x30" }
      - { series: 'timberline_handler_failing_logs{cluster="main",handler="invoicing"}', values: "0x10 3x20" }
      - { series: 'timberline_handler_failing_logs{cluster="main",handler="paused"}', values: "3x30" }
      - { series: 'timberline_handler_stopped_logs{cluster="main",handler="invoicing"}', values: "0x10 2x20" }
      - { series: 'timberline_handler_stopped_logs{cluster="main",handler="paused"}', values: "2x30" }
      - { series: 'timberline_handler_lag_seconds{cluster="main",handler="invoicing"}', values: "0x10 600x20" }
      - { series: 'timberline_handler_lag_seconds{cluster="main",handler="paused"}', values: "600x30" }
      - { series: 'timberline_handler_dead_letters{cluster="main",handler="invoicing"}', values: "0x10 4x20" }
    alert_rule_test:
      - { eval_time: 14m, alertname: TimberlineHandlerFails }
      - eval_time: 17m
        alertname: TimberlineHandlerFails
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, handler: invoicing }
            exp_annotations:
              summary: The handler invoicing in main fails in 3 of its logs, so fix the cause before it gives records up.
              runbook: docs/guides/incidents.md#a-handler-fails
      - { eval_time: 10m, alertname: TimberlineHandlerStopped }
      - eval_time: 12m
        alertname: TimberlineHandlerStopped
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, handler: invoicing }
            exp_annotations:
              summary: The handler invoicing in main has stopped in 2 of its logs, so fix the cause and resume it.
              runbook: docs/guides/incidents.md#a-handler-fails
      - { eval_time: 14m, alertname: TimberlineHandlerBehind }
      - eval_time: 17m
        alertname: TimberlineHandlerBehind
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, handler: invoicing }
            exp_annotations:
              summary: The handler invoicing in main is 10m 0s behind, so see which logs wait.
              runbook: docs/guides/incidents.md#a-handler-is-behind
      - { eval_time: 10m, alertname: TimberlineDeadLetters }
      - eval_time: 12m
        alertname: TimberlineDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, cluster: main, handler: invoicing }
            exp_annotations:
              summary: The handler invoicing in main has open dead letters (4), so retry or dismiss them.
              runbook: docs/guides/incidents.md#a-handler-has-dead-letters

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
      - { series: 'timberline_handler_blocked{cluster="main",handler="new"}', values: "0x10 1x20" }
      - { series: 'timberline_handler_blocked{cluster="main",handler="busy"}', values: "0x30" }
      - { series: 'timberline_handler_held_back_records{cluster="main",handler="old"}', values: "0x10 70x20" }
      - { series: 'timberline_handler_held_back_records{cluster="main",handler="busy"}', values: "0x20 900x10" }
    alert_rule_test:
      - { eval_time: 12m, alertname: TimberlineHandlerBlocked }
      - eval_time: 14m
        alertname: TimberlineHandlerBlocked
        exp_alerts:
          - exp_labels: { severity: critical, cluster: main, handler: new }
            exp_annotations:
              summary: The handler new in main is blocked and gets no records, so see why in its status.
              runbook: docs/guides/incidents.md#a-handler-is-blocked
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
