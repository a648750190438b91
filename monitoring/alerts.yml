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

      # These three rules pass on the verdicts of `timberline status`.
      # The cause of an outage can change from scrape to scrape, so the first one ignores it.
      - alert: TimberlineDown
        expr: max by (cluster, shard) (timberline_verdict{level="down"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} takes no appends, so run `timberline status` to see why.
          runbook: docs/guides/incidents.md#verdicts

      - alert: TimberlineNeedsOperator
        expr: max without (level, must_act) (timberline_verdict{must_act="true"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} reports {{ $labels.kind }}{{ with $labels.reason }} ({{ . }}){{ end }}{{ with $labels.node }} at node {{ . }}{{ end }}{{ with $labels.handler }} in the handler {{ . }}{{ end }}, so do what `timberline status` says.
          runbook: docs/guides/incidents.md#{{ $labels.runbook }}

      - alert: TimberlineDegraded
        expr: max without (level, must_act) (timberline_verdict{must_act="false"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The cluster {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} copes with {{ $labels.kind }}{{ with $labels.reason }} ({{ . }}){{ end }}{{ with $labels.node }} at node {{ . }}{{ end }}{{ with $labels.handler }} in the handler {{ . }}{{ end }}, so see `timberline status` if it goes on.
          runbook: docs/guides/incidents.md#{{ $labels.runbook }}

      # The other rules watch trends and past events, which one status can't show.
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

      - alert: TimberlineHandlerHoldsRetention
        expr: timberline_handler_held_back_records > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The handler {{ $labels.handler }} in {{ $labels.cluster }} keeps {{ $value }} records of a log past their retention, so let it catch up before the log refuses appends.
          runbook: docs/guides/incidents.md#a-handler-holds-retention-back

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

      - alert: TimberlineStorageAlmostFull
        expr: timberline_node_storage_bytes / timberline_node_storage_limit_bytes > 0.95
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has used {{ $value | humanizePercentage }} of its storage, and at 100 % the cluster takes no more records, so trim or delete logs now.
          runbook: docs/guides/incidents.md#storage-is-full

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
