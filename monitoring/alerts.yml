# Alert rules for Prometheus. docs/operate/monitoring.md says what to do about each.
groups:
  - name: stockraft
    rules:
      - alert: StockraftNodeDown
        expr: up{job="stockraft"} == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} does not answer" }
      - alert: StockraftNoMajority
        expr: stockraft_has_majority == 0
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} reaches no majority: stock cannot change" }
      - alert: StockraftNoLeader
        expr: sum(stockraft_is_leader) < 1
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "No node leads the cluster" }
      - alert: StockraftMemberLost
        expr: min by (node) (stockraft_member_reachable) == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "Some node does not reach node {{ $labels.node }}" }
      - alert: StockraftMemberBehind
        expr: max by (node) (stockraft_member_lag) > 10000
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Node {{ $labels.node }} lacks {{ $value }} log entries" }
      - alert: StockraftBacklog
        expr: stockraft_inbox_backlog > 1000 and delta(stockraft_inbox_backlog[2m]) > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} stores webhooks that are not committed" }
      - alert: StockraftDiskLow
        expr: stockraft_disk_free_bytes < 1073741824
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left" }
      - alert: StockraftDiskSlow
        expr: histogram_quantile(0.9, sum by (le, instance) (rate(stockraft_sync_seconds_bucket{store="log"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} needs {{ $value }} s to sync its log" }
      - alert: StockraftBackupFailed
        expr: increase(stockraft_backup_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} could not make a backup: its log says why" }
      - alert: StockraftChannelDown
        expr: max by (channel) (stockraft_channel_breaker) == 2
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.channel }} does not answer: it shows old quantities" }
      - alert: StockraftListingsRefused
        expr: max by (channel) (stockraft_listings_failing) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.channel }} refuses {{ $value }} listings" }
      - alert: StockraftSecondWriter
        expr: time() - max by (channel) (stockraft_channel_overwritten_timestamp_seconds) < 3600
        labels: { severity: warning }
        annotations: { summary: "Another program writes quantities at {{ $labels.channel }}" }
      - alert: StockraftWebhooksRefused
        expr: sum by (channel) (rate(stockraft_webhooks_total{status="401"}[10m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Webhooks of {{ $labels.channel }} have a wrong signature" }
      - alert: StockraftDeadLetters
        expr: increase(stockraft_dead_letters_total[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} deliveries could not be applied" }
      - alert: StockraftOversold
        expr: max(stockraft_skus_short) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} SKUs were sold that are not there" }
      - alert: StockraftQueueStuck
        expr: max by (topic, group) (stockraft_topic_oldest_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.group }} has not finished a message of {{ $labels.topic }} for {{ $value }} s" }
