# Alert rules for Prometheus. docs/operate/runbooks.md says what to do about each, and alerts.test.yml tests them.
# `unless` keeps a rule quiet while another names the cause.
groups:
  - name: stockraft
    rules:
      - alert: StockraftNodeDown
        expr: up{job="stockraft"} == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} does not respond" }
      - alert: StockraftNoMajority
        expr: stockraft_has_majority == 0 unless on (instance) stockraft_member_certificate_refused == 1
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} reaches no majority: stock cannot change" }
      - alert: StockraftNoLeader
        expr: sum(stockraft_is_leader) < 1 unless max(stockraft_has_majority) == 0
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "No node leads the cluster" }
      - alert: StockraftNotReady
        expr: >-
          stockraft_ready == 0
          unless stockraft_has_majority == 0
          unless stockraft_disk_free_bytes < 1073741824
          unless stockraft_tls_failing == 1
          unless stockraft_sync_unfinished_seconds >= 30
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} takes no webhooks: /readyz says why" }
      - alert: StockraftMemberLost
        expr: min by (node) (stockraft_member_reachable) == 0 unless max by (node) (stockraft_member_certificate_refused) == 1 unless on () up{job="stockraft"} == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "Some node does not reach node {{ $labels.node }}" }
      - alert: StockraftMemberBehind
        expr: max by (node) (stockraft_member_lag) > 10000 unless min by (node) (stockraft_member_reachable) == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Node {{ $labels.node }} lacks {{ $value }} log entries" }
      - alert: StockraftBacklog
        expr: stockraft_inbox_backlog > 1000 and delta(stockraft_inbox_backlog[2m]) > 0 unless stockraft_has_majority == 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} stores webhooks that are not committed" }
      - alert: StockraftDiskLow
        expr: stockraft_disk_free_bytes < 1073741824
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left" }
      - alert: StockraftDataDamaged
        expr: max by (code) (stockraft_conditions{hidden="false",code=~"(history|raft|inbox)_damaged|webhooks_lost"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "A node has found damage in its files: {{ $labels.code }}" }
      - alert: StockraftDiskSlow
        expr: histogram_quantile(0.9, sum by (le, instance) (rate(stockraft_sync_seconds_bucket{store="log"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} needs {{ $value | humanizeDuration }} to sync its log" }
      - alert: StockraftDiskHangs
        expr: stockraft_sync_unfinished_seconds >= 30
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has waited {{ $value | humanizeDuration }} for its disk" }
      - alert: StockraftConfigRefused
        expr: stockraft_config_reload_failed == 1
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has refused its config file, and runs with the former one" }
      # In the last quarter of its life, and 30 days at most. A node renews its own when a third is left.
      - alert: StockraftCertificateEnding
        expr: >-
          stockraft_certificate_end_timestamp_seconds - time()
          < clamp_max((stockraft_certificate_end_timestamp_seconds - stockraft_certificate_start_timestamp_seconds) / 4, 30 * 86400)
          unless on (instance) ALERTS{alertname="StockraftNotReady"}
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires soon, or has expired" }
      # Both sides of a connection see the refusal, so the label of the node would name the innocent too.
      - alert: StockraftCertificateRefused
        expr: max(stockraft_member_certificate_refused) == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Nodes refuse a certificate of each other" }
      - alert: StockraftCertificateFailing
        expr: stockraft_tls_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot read or order a certificate" }
      - alert: StockraftBackupFailed
        expr: stockraft_backup_failing == 1 unless on (instance) ALERTS{alertname=~"StockraftDiskLow|StockraftBackupOld"}
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} could not make a backup" }
      - alert: StockraftBackupOld
        expr: time() - (stockraft_backup_due_timestamp_seconds > 0) > 6 * 3600
        labels: { severity: critical }
        annotations: { summary: "The next backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} late" }
      # The breaker is 1 while it probes.
      - alert: StockraftChannelDown
        expr: max by (channel) (max_over_time(stockraft_channel_breaker[2m])) == 2 and on (channel) stockraft_channel_breaker > 0
        for: 5m
        # Another node takes over from a dead owner, and finds the outage again.
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.channel }} does not respond: it shows old quantities" }
      - alert: StockraftCredentialsRefused
        expr: max by (channel) (stockraft_channel_unauthorised) == 1
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.channel }} refuses the credentials: it shows old quantities" }
      - alert: StockraftChannelPaused
        expr: max by (channel) (stockraft_channel_paused) == 1 unless max by (channel) (stockraft_channel_unauthorised) == 1
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "Somebody has paused {{ $labels.channel }}: it shows old quantities" }
      # A channel that returns 429 to each call, has used up its calls, or has no owner. The conditions allow for readings,
      # feeds and the service's delay.
      - alert: StockraftPushesStuck
        expr: >-
          time() - min by (channel) (stockraft_listings_waiting_timestamp_seconds{reason=~"due|no_owner|calls_used_up"}) > 300
          and on () max(stockraft_conditions{code=~"pushes_(stalled|limited|failing)|some_pushes_failing|no_owner|calls_used_up"}) > 0
          unless sum by (channel) (increase(stockraft_pushes_confirmed_total[5m])) > 0
          unless max by (channel) (stockraft_channel_breaker + stockraft_channel_unauthorised) > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.channel }} has taken no quantity for {{ $value | humanizeDuration }}" }
      - alert: StockraftPollsFail
        expr: >-
          max by (channel) (stockraft_polls_failing) == 1
          unless max by (channel) (stockraft_channel_breaker + stockraft_channel_unauthorised) > 0
          unless on (channel) ALERTS{alertname="StockraftPushesStuck"}
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "Polls of {{ $labels.channel }} fail: a lost webhook is not made up for" }
      - alert: StockraftListingsNotSynced
        expr: >-
          max by (code) (stockraft_conditions{hidden="false",
          code=~"quantity_(too_high|too_low|unreadable)|listing_(unknown|unlinked|untracked|other_.+)|order_(missing|differs)"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "An audit has found {{ $labels.code }} {{ $value }} times, and could not repair it" }
      - alert: StockraftAuditFailing
        expr: >-
          max by (channel) (stockraft_audit_failing) == 1
          unless max by (channel) (stockraft_channel_breaker + stockraft_channel_unauthorised) > 0
          unless max by (channel) (stockraft_polls_failing) == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "The audit of {{ $labels.channel }} is overdue or incomplete" }
      - alert: StockraftNotificationsFail
        expr: max by (channel) (stockraft_queue_failing) == 1
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "The SQS queue of {{ $labels.channel }} cannot be read" }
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
        expr: max(stockraft_dead_letters_waiting) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} events could not be applied" }
      - alert: StockraftOversold
        expr: max(stockraft_skus_short) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} SKUs are oversold" }
      - alert: StockraftTableFilling
        expr: >-
          (max by (table) (stockraft_table_entries{table!~"orders|movement_ids|channel_movements"} / stockraft_table_entries_limit) >= 0.9
          or max by (table) (stockraft_table_entries / stockraft_table_entries_limit) >= 1.1)
          unless on (table) ALERTS{alertname="StockraftTableForgets"}
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The table {{ $labels.table }} is {{ $value | humanizePercentage }} full" }
      - alert: StockraftTableForgets
        expr: max by (table) (stockraft_table_entries_forgotten) > max by (table) (min_over_time(stockraft_table_entries_forgotten[1h]))
        labels: { severity: critical }
        annotations: { summary: "The table {{ $labels.table }} is full, and forgets its oldest entries" }
      # These limits stop work, and no caller gets an error.
      - alert: StockraftLimitNear
        expr: max by (limit) (stockraft_limit_used{limit=~"listing_ids|group_unfinished|group_limited_keys"} / stockraft_limit_max) >= 0.9
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $value | humanizePercentage }} of the limit {{ $labels.limit }} is used" }
      - alert: StockraftQueueStuck
        expr: max by (topic, group) (stockraft_topic_oldest_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.group }} has not finished a message of {{ $labels.topic }} for {{ $value | humanizeDuration }}" }
      - alert: StockraftMessagesDead
        expr: max by (topic, group) (stockraft_topic_dead) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.group }} has given up {{ $value }} messages of {{ $labels.topic }}" }
      # The failures in `stockraft attention` that have no rule of their own.
      - alert: StockraftNeedsAttention
        expr: max by (kind) (stockraft_attention_items{kind=~"feed_failing|feed_held|unfinished_change|erp_delivery|notification|backorders|overdue"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} items of the kind {{ $labels.kind }} need attention" }
