# Alert rules for Prometheus. `summary` says what is wrong and what to do; `runbook` is a place in this repository.
# The nodes of a cluster with several shards have the label `shard`. Each shard has its own leader and its own node 1.
groups:
  - name: timberline
    rules:
      - alert: TimberlineNoMetrics
        expr: absent(timberline_node_up)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Prometheus gets no metrics of any cluster, so look whether the Worker answers and the scrape's token is valid.
          runbook: docs/guides/incidents.md#no-metrics

      - alert: TimberlineNoLeader
        expr: count by (cluster, shard) (timberline_node_up) unless on (cluster, shard) timberline_node_leader == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has no leader and takes no appends, so bring back a majority of its members.
          runbook: docs/guides/incidents.md#no-leader

      - alert: TimberlineMemberDown
        expr: timberline_node_up == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} ({{ $labels.region }}) does not answer, so replace it if its region does not come back.
          runbook: docs/guides/incidents.md#a-member-is-down

      - alert: TimberlineMemberBehind
        expr: timberline_node_lag_entries > 5000 and on (cluster, shard, node) timberline_node_up == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} lacks {{ $value }} entries and does not catch up, so replace it if the lag grows.
          runbook: docs/guides/incidents.md#a-member-is-down

      - alert: TimberlineBrokenLink
        expr: |
          sum by (cluster, shard, node, peer) (increase(timberline_node_peer_call_failures_total[10m])) > 20
          and on (cluster, shard, peer) label_replace(timberline_node_up == 1, "peer", "$1", "node", "(.*)")
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} loses calls to node {{ $labels.peer }}, which works, so move leadership to a better connected node.
          runbook: docs/guides/incidents.md#the-leader-keeps-changing

      - alert: TimberlineUnsteadyLeadership
        expr: max by (cluster, shard) (increase(timberline_node_leader_changes_total[30m])) > 4
        labels: { severity: warning }
        annotations:
          summary: The cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} changed its leader {{ $value | printf "%.0f" }} times in half an hour, so look for a node that crashes or has a bad connection.
          runbook: docs/guides/incidents.md#the-leader-keeps-changing

      - alert: TimberlineSlowAppends
        expr: histogram_quantile(0.99, sum by (cluster, shard, le) (rate(timberline_node_append_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: One of 100 appends to {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} takes {{ $value | humanizeDuration }} or longer, so see which member is slow or how large the load is.
          runbook: docs/guides/incidents.md#appends-are-slow-or-refused

      - alert: TimberlineOverloaded
        expr: sum by (cluster, shard, reason) (rate(timberline_node_failures_total{reason=~"overloaded|busy|too-many-requests|too-many-readers|too-many-calls"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} refuses requests ({{ $labels.reason }}), so send less, send larger batches, or move logs to another Worker.
          runbook: docs/guides/incidents.md#appends-are-slow-or-refused

      # A cluster with one shard has no `timberline_shards`, so it counts as 1 if its nodes were there.
      - alert: TimberlineShardHasSplit
        expr: |
          max by (cluster) (timberline_shards)
          > (max by (cluster) (max_over_time(timberline_shards[1h] offset 15m)) or group by (cluster) (timberline_node_up offset 15m))
        labels: { severity: info }
        annotations:
          summary: A shard of the cluster {{ $labels.cluster }} has split, so see whether you expect the load and the cost of {{ $value }} shards.
          runbook: docs/guides/incidents.md#a-shard-has-split

      - alert: TimberlineSplitIsStuck
        expr: timberline_shard_split_step_seconds{step="bootstrapping"} > 60 or timberline_shard_split_step_seconds{step=~"copying|clearing"} > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The split of shard {{ $labels.shard }} of {{ $labels.cluster }} has been {{ $labels.step }} for {{ $value | humanizeDuration }}, so see which node it waits for.
          runbook: docs/guides/incidents.md#a-split-is-stuck

      - alert: TimberlineCannotSplit
        expr: timberline_shard_overloaded == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.cluster }} is over its {{ $labels.threshold }} threshold and does not split, so {{ if eq $labels.reason "uneven" }}spread what its largest or busiest log gets over more logs{{ else }}put new logs into the cluster of another Worker{{ end }}.
          runbook: docs/guides/incidents.md#an-overloaded-shard-does-not-split

      - alert: TimberlineHandlerFails
        expr: timberline_handler_failing_logs > 0 unless timberline_handler_paused == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} fails in {{ $value }} of its logs, so fix the cause before it gives records up.
          runbook: docs/guides/incidents.md#a-handler-fails

      - alert: TimberlineHandlerStopped
        expr: timberline_handler_stopped_logs > 0 unless timberline_handler_paused == 1
        labels: { severity: warning }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} has stopped in {{ $value }} of its logs, so fix the cause and resume it.
          runbook: docs/guides/incidents.md#a-handler-fails

      - alert: TimberlineHandlerBehind
        expr: timberline_handler_lag_seconds > 300 unless timberline_handler_paused == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} is {{ $value | humanizeDuration }} behind, so see which logs wait.
          runbook: docs/guides/incidents.md#a-handler-is-behind

      - alert: TimberlineHandlerBlocked
        expr: timberline_handler_blocked == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} is blocked and gets no records, so see why in its status.
          runbook: docs/guides/incidents.md#a-handler-is-blocked

      - alert: TimberlineHandlerHoldsRetention
        expr: timberline_handler_held_back_records > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} keeps {{ $value }} records of a log past their retention, so let it catch up before the log refuses appends.
          runbook: docs/guides/incidents.md#a-handler-holds-retention-back

      - alert: TimberlineDeadLetters
        expr: timberline_handler_dead_letters > 0
        labels: { severity: warning }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} has open dead letters ({{ $value }}), so retry or dismiss them.
          runbook: docs/guides/incidents.md#a-handler-has-dead-letters

      - alert: TimberlineCallsFail
        expr: time() - (timberline_handler_last_failed_call_timestamp_seconds > 0) < 900
        labels: { severity: warning }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} has given up on a call, so look at its error.
          runbook: docs/guides/incidents.md#calls-fail

      - alert: TimberlineConsumerStandsStill
        expr: timberline_consumer_lag_records > 0 and changes(timberline_consumer_position[5m]) == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The consumer {{ $labels.consumer }} of the log {{ $labels.log }} in {{ $labels.cluster }} lacks {{ $value }} records and does not move, so see whether its program works.
          runbook: docs/guides/incidents.md#a-consumer-is-stuck

      - alert: TimberlineStorageFillsUp
        expr: timberline_node_storage_bytes / timberline_node_storage_limit_bytes > 0.8
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has used {{ $value | humanizePercentage }} of its storage, so trim or delete logs.
          runbook: docs/guides/incidents.md#storage-is-full

      - alert: TimberlineStorageAlmostFull
        expr: timberline_node_storage_bytes / timberline_node_storage_limit_bytes > 0.95
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has used {{ $value | humanizePercentage }} of its storage, and at 100 % the cluster takes no more records, so trim or delete logs now.
          runbook: docs/guides/incidents.md#storage-is-full

      - alert: TimberlineStorageFull
        expr: max by (cluster, shard) (timberline_node_storage_full) > 0
        labels: { severity: critical }
        annotations:
          summary: The storage of the cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} is full and it refuses records, so trim or delete logs.
          runbook: docs/guides/incidents.md#storage-is-full

      - alert: TimberlineArchiveFails
        expr: sum by (cluster) (increase(timberline_node_archive_failures_total[10m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The cluster {{ $labels.cluster }} can't use its archive, so old records can't be read and the nodes fill up.
          runbook: docs/guides/incidents.md#the-archive-fails

      - alert: TimberlineMemberReplaced
        expr: increase(timberline_replacements_total[1h]) > 0
        labels: { severity: info }
        annotations:
          summary: The cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has replaced a damaged or empty node by itself, so look at the Worker's log if that happens often.
          runbook: docs/guides/incidents.md#a-member-was-replaced

      - alert: TimberlineDamagedEntries
        expr: increase(timberline_node_corrupt_entries_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} received damaged entries and dropped them, so replace the leader that sent them if it happens again.
          runbook: docs/guides/incidents.md#a-member-was-replaced
