# Alerts on what nsqd's /metrics tells (docs/reference/metrics.md). In prometheus.yml, beside a scrape job called `nsqd`:
#
#   rule_files: [tsq-nsqd.rules.yml]
#
# The limits are a beginning; your traffic knows better ones. tsq-nsqd.rules.test.yml shows when each fires:
# `promtool test rules tsq-nsqd.rules.test.yml`.

groups:
  - name: tsq-nsqd
    rules:
      - alert: NsqdDown
        expr: up{job="nsqd"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} does not answer

      - alert: NsqdCannotWrite
        expr: nsqd_healthy == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} refuses publishes, since its log cannot be written

      - alert: NsqdDiskAlmostFull
        expr: nsqd_disk_free_bytes / nsqd_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the disk are left to nsqd {{ $labels.instance }}'

      - alert: NsqdDiskFillsUp
        expr: >-
          predict_linear(nsqd_disk_free_bytes[1h], 4 * 3600) < 0
          and nsqd_disk_free_bytes / nsqd_disk_size_bytes < 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: the disk of nsqd {{ $labels.instance }} is full within four hours if this goes on

      - alert: NsqdOldMessages
        # Dead letters are there to wait.
        expr: nsqd_channel_oldest_message_age_seconds{topic!~".*[.]dead"} > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            messages of {{ $labels.topic }} wait for {{ $value | humanizeDuration }} in channel {{ $labels.channel }}
            on {{ $labels.instance }}

      - alert: NsqdTopicWithoutChannel
        expr: nsqd_topic_oldest_message_age_seconds > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.topic }} on {{ $labels.instance }} has no channel, or is paused: its messages pile up

      - alert: NsqdDeepChannel
        expr: nsqd_channel_depth{topic!~".*[.]dead"} > 100000 and nsqd_channel_drain_seconds > 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $value | humanize }} messages of {{ $labels.topic }} wait in channel {{ $labels.channel }} on
            {{ $labels.instance }}, and will for more than an hour

      - alert: NsqdChannelFallsBehind
        expr: >-
          nsqd_channel_depth{topic!~".*[.]dead"} > 1000 and delta(nsqd_channel_depth[15m]) > 0
          and min_over_time(nsqd_channel_drain_seconds[15m]) == +Inf
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            channel {{ $labels.channel }} of {{ $labels.topic }} on {{ $labels.instance }} gets more than its consumers
            finish

      - alert: NsqdDeadConsumer
        expr: >-
          increase(nsqd_channel_timeouts_total[10m]) > 0 and increase(nsqd_channel_finished_total[10m]) == 0
          and nsqd_channel_clients > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            consumers of channel {{ $labels.channel }} of {{ $labels.topic }} on {{ $labels.instance }} are connected and
            finish nothing

      - alert: NsqdDeadLetters
        expr: increase(nsqd_channel_dead_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: >-
            messages of {{ $labels.topic }} have failed too often in channel {{ $labels.channel }} on {{ $labels.instance }}:
            see `tsq dead list {{ $labels.topic }} {{ $labels.channel }}`

      - alert: NsqdMessagesLost
        expr: >-
          increase(nsqd_log_lost_messages_total[1h]) > 0
          or (nsqd_log_lost_messages_total > 0 unless nsqd_log_lost_messages_total offset 1h)
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} has skipped messages that it could not read from its disk

      - alert: NsqdClockOff
        # A slow scrape looks like a clock that is ahead, so the smallest difference counts.
        expr: min_over_time(abs(nsqd_time_seconds - timestamp(nsqd_time_seconds))[5m:1m]) > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: the clock of nsqd {{ $labels.instance }} differs from that of Prometheus by {{ $value | humanizeDuration }}

      - alert: NsqdScheduleFailing
        expr: max by (job, schedule, topic) (nsqd_schedule_failing == 1 or nsqd_schedule_overdue_seconds > 300)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'schedule {{ $labels.schedule }} does not publish to {{ $labels.topic }}: see `tsq status`'

      # The others are about nsqds with --replicate-to.
      - alert: NsqdNoQuorum
        expr: nsqd_replication_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            nsqd {{ $labels.instance }} refuses publishes to replicated topics, since NATS does not acknowledge copies: are
            two of its three servers up?

      - alert: NsqdReplicaMissing
        expr: nsqd_replication_available_replicas == 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: >-
            only two of three NATS servers hold the messages of nsqd {{ $labels.instance }}: the next failure stops
            publishing

      - alert: NsqdPartitionWithoutLeader
        expr: max by (job, topic, partition) (nsqd_partition_has_leader) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            partition {{ $labels.partition }} of {{ $labels.topic }} has no leader: it takes no publishes and delivers
            nothing

      - alert: NsqdPartitionStalled
        # The second part is for a node that does not hear from a leader that others know.
        expr: >-
          nsqd_partition_stalled_seconds > 0
          or (nsqd_partition_has_leader == 0 and on (job, topic, partition) nsqd_partition_has_leader == 1)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            partition {{ $labels.partition }} of {{ $labels.topic }} has a leader, but makes no progress for nsqd
            {{ $labels.instance }}: see `tsq status`

      - alert: NsqdStandbyBehind
        expr: max by (job, topic, partition) (nsqd_partition_standby_lag_seconds) > 900
        labels: { severity: warning }
        annotations:
          summary: >-
            partition {{ $labels.partition }} of {{ $labels.topic }} has no current standby, so its failover would be
            slow: see `tsq status`

      - alert: NsqdPublishesPaused
        expr: max by (job, topic) (nsqd_partition_resize_paused_seconds) > 60
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ $labels.topic }} has refused publishes for {{ $value | humanizeDuration }} while its partition count changes:
            setting the old count ends that

      - alert: NsqdRestoreUnfinished
        expr: max by (job, topic) (nsqd_partitions_restoring) == 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.topic }} refuses publishes until its restore has finished: see `tsq status`'

      - alert: NsqdPartitionsMissing
        expr: nsqd_partitions_missing == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'nsqd {{ $labels.instance }} lacks the partitions of {{ $labels.topic }}: see `tsq status`'

      - alert: NsqdStrandedCopy
        expr: nsqd_replication_stranded_copies > 0
        labels: { severity: critical }
        annotations:
          summary: 'nsqd {{ $labels.instance }} has the last copy of a shard that NATS has lost: see `tsq status`'

      - alert: NsqdWithoutCopy
        expr: nsqd_replication_without_copy_bytes > 0 and delta(nsqd_replication_without_copy_bytes[10m]) >= 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ $value | humanize1024 }}B of messages are on the disk of nsqd {{ $labels.instance }} alone, and copying them
            does not go on

      - alert: NsqdNotTakenOver
        expr: max by (job) (nsqd_replication_silent_homes) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'the messages of a dead nsqd wait, and no other nsqd takes them over: nsqadmin and their logs say why'

      - alert: NsqdCopiesLost
        # The second part is for a loss that a new node has found before its first scrape.
        expr: >-
          increase(nsqd_replication_lost_records_total[1h]) > 0
          or (nsqd_replication_lost_records_total > 0 unless nsqd_replication_lost_records_total offset 1h)
        labels: { severity: critical }
        annotations:
          summary: NATS has lost copies of nsqd {{ $labels.instance }} that it had acknowledged

      # About nsqds with --gossip-address, those of one job being one cluster.
      - alert: NsqdApart
        expr: nsqd_gossip_members < on (job) group_left () count by (job) (nsqd_gossip_members)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: >-
            nsqd {{ $labels.instance }} sees only {{ $value }} of the nodes that gossip: are --gossip-join, key and label right,
            and is the port of --gossip-address open for UDP and TCP?
