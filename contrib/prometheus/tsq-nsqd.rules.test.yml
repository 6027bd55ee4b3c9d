# When each alert fires, and when not: `promtool test rules tsq-nsqd.rules.test.yml`.

rule_files: [tsq-nsqd.rules.yml]
evaluation_interval: 1m

tests:
  - name: a node that is well
    interval: 1m
    input_series:
      - series: up{job="nsqd",instance="a"}
        values: 1x60
      - series: nsqd_healthy{instance="a"}
        values: 1x60
      - series: nsqd_disk_free_bytes{instance="a"}
        values: 400x60
      - series: nsqd_disk_size_bytes{instance="a"}
        values: 1000x60
      - series: nsqd_topic_oldest_message_age_seconds{instance="a",topic="t"}
        values: 0x60
      - series: nsqd_channel_depth{instance="a",topic="t",channel="c"}
        values: 2000 1000 3000 1000 2000 1000 3000 1000 2000 1000x50
      - series: nsqd_channel_drain_seconds{instance="a",topic="t",channel="c"}
        values: +Inf 10 +Inf 10 +Inf 10 +Inf 10 +Inf 10x50
      - series: nsqd_channel_oldest_message_age_seconds{instance="a",topic="t",channel="c"}
        values: 5x60
      - series: nsqd_channel_clients{instance="a",topic="t",channel="c"}
        values: 1x60
      # One message fails now and then; the others are finished.
      - series: nsqd_channel_timeouts_total{instance="a",topic="t",channel="c"}
        values: 0+1x60
      - series: nsqd_channel_finished_total{instance="a",topic="t",channel="c"}
        values: 0+1000x60
      - series: nsqd_channel_dead_total{instance="a",topic="t",channel="c"}
        values: 7x60
      # What died long ago waits for somebody to look after it.
      - series: nsqd_channel_depth{instance="a",topic="t.c.dead",channel="kept"}
        values: 200000x60
      - series: nsqd_channel_drain_seconds{instance="a",topic="t.c.dead",channel="kept"}
        values: +Inf+0x60
      - series: nsqd_channel_oldest_message_age_seconds{instance="a",topic="t.c.dead",channel="kept"}
        values: 9000+60x60
      - series: nsqd_replication_up{instance="a"}
        values: 1x60
      - series: nsqd_replication_silent_homes{instance="a",job="nsqd"}
        values: 0x20 1x1 0x40
      - series: nsqd_replication_lost_records_total{instance="a"}
        values: 0x60
      # A node that got --replicate-to lately copies what it had.
      - series: nsqd_replication_without_copy_bytes{instance="a"}
        values: 6000-100x60
    alert_rule_test:
      - { eval_time: 45m, alertname: NsqdDown }
      - { eval_time: 45m, alertname: NsqdCannotWrite }
      - { eval_time: 45m, alertname: NsqdDiskAlmostFull }
      - { eval_time: 45m, alertname: NsqdDiskFillsUp }
      - { eval_time: 45m, alertname: NsqdOldMessages }
      - { eval_time: 45m, alertname: NsqdTopicWithoutChannel }
      - { eval_time: 45m, alertname: NsqdDeepChannel }
      - { eval_time: 45m, alertname: NsqdChannelFallsBehind }
      - { eval_time: 45m, alertname: NsqdDeadConsumer }
      - { eval_time: 45m, alertname: NsqdDeadLetters }
      - { eval_time: 45m, alertname: NsqdNoQuorum }
      - { eval_time: 45m, alertname: NsqdReplicaMissing }
      - { eval_time: 45m, alertname: NsqdWithoutCopy }
      - { eval_time: 45m, alertname: NsqdNotTakenOver }
      - { eval_time: 45m, alertname: NsqdCopiesLost }

  - name: a node that is down, and one whose disk is full
    interval: 1m
    input_series:
      - series: up{job="nsqd",instance="a"}
        values: 0x10
      - series: nsqd_healthy{instance="b"}
        values: 0x10
      - series: nsqd_disk_free_bytes{instance="b"}
        values: 50x10
      - series: nsqd_disk_size_bytes{instance="b"}
        values: 1000x10
    alert_rule_test:
      - eval_time: 5m
        alertname: NsqdDown
        exp_alerts:
          - exp_labels: { severity: critical, job: nsqd, instance: a }
            exp_annotations: { summary: nsqd a does not answer }
      - eval_time: 5m
        alertname: NsqdCannotWrite
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: nsqd b refuses publishes, since its log cannot be written
      - eval_time: 6m
        alertname: NsqdDiskAlmostFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations: { summary: 5% of the disk are left to nsqd b }

  - name: a disk that fills up
    interval: 1m
    input_series:
      - series: nsqd_disk_free_bytes{instance="a"}
        values: 450-2x90
      - series: nsqd_disk_size_bytes{instance="a"}
        values: 1000x90
    alert_rule_test:
      - eval_time: 30m
        alertname: NsqdDiskFillsUp
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: the disk of nsqd a is full within four hours if this goes on

  - name: a channel that gets more than is taken, and a topic without a channel
    interval: 1m
    input_series:
      - series: nsqd_channel_depth{instance="a",topic="t",channel="c"}
        values: 0+10000x60
      - series: nsqd_channel_drain_seconds{instance="a",topic="t",channel="c"}
        values: +Inf+0x60
      - series: nsqd_channel_oldest_message_age_seconds{instance="a",topic="t",channel="c"}
        values: 0+60x60
      - series: nsqd_topic_oldest_message_age_seconds{instance="a",topic="u"}
        values: 0+60x60
    alert_rule_test:
      - { eval_time: 10m, alertname: NsqdOldMessages }
      - eval_time: 30m
        alertname: NsqdOldMessages
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, topic: t, channel: c }
            exp_annotations:
              summary: messages of t wait for 30m 0s in channel c on a
      - eval_time: 30m
        alertname: NsqdTopicWithoutChannel
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, topic: u }
            exp_annotations:
              summary: 'u on a has no channel, or is paused: its messages pile up'
      - eval_time: 30m
        alertname: NsqdDeepChannel
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, topic: t, channel: c }
            exp_annotations:
              summary: 300k messages of t wait in channel c on a, and will for more than an hour
      - eval_time: 30m
        alertname: NsqdChannelFallsBehind
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, topic: t, channel: c }
            exp_annotations:
              summary: channel c of t on a gets more than its consumers finish

  - name: a consumer that is connected and finishes nothing
    interval: 1m
    input_series:
      - series: nsqd_channel_clients{instance="a",topic="t",channel="c"}
        values: 1x60
      - series: nsqd_channel_timeouts_total{instance="a",topic="t",channel="c"}
        values: 0+5x60
      - series: nsqd_channel_finished_total{instance="a",topic="t",channel="c"}
        values: 0+100x10 1000x50
    alert_rule_test:
      - { eval_time: 10m, alertname: NsqdDeadConsumer }
      - eval_time: 30m
        alertname: NsqdDeadConsumer
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, topic: t, channel: c }
            exp_annotations:
              summary: consumers of channel c of t on a are connected and finish nothing

  - name: messages that fail too often
    interval: 1m
    input_series:
      - series: nsqd_channel_dead_total{instance="a",topic="t",channel="c"}
        values: 0x10 3x50
    alert_rule_test:
      - { eval_time: 9m, alertname: NsqdDeadLetters }
      - eval_time: 12m
        alertname: NsqdDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, topic: t, channel: c }
            exp_annotations:
              summary: 'messages of t have failed too often in channel c on a: see `tsq dead list t c`'
      - { eval_time: 30m, alertname: NsqdDeadLetters }

  - name: copies that nobody takes, a dead node that nobody takes over, and copies that are gone
    interval: 1m
    input_series:
      - series: nsqd_replication_up{instance="a"}
        values: 0x20
      - series: nsqd_replication_available_replicas{instance="a"}
        values: 3x20
      - series: nsqd_replication_available_replicas{instance="b"}
        values: 2x20
      - series: nsqd_replication_without_copy_bytes{instance="a"}
        values: 2048x20
      - series: nsqd_partition_has_leader{instance="a",job="nsqd",topic="t",partition="0"}
        values: 0x20
      - series: nsqd_partition_has_leader{instance="a",job="nsqd",topic="t",partition="1"}
        values: 0x20
      - series: nsqd_partition_has_leader{instance="b",job="nsqd",topic="t",partition="1"}
        values: 1x20
      - series: nsqd_replication_silent_homes{instance="a",job="nsqd"}
        values: 1x20
      - series: nsqd_replication_silent_homes{instance="b",job="nsqd"}
        values: 1x20
      - series: nsqd_replication_lost_records_total{instance="a"}
        values: 0x10 3x10
    alert_rule_test:
      - eval_time: 2m
        alertname: NsqdNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: >-
                nsqd a refuses publishes to replicated topics, since NATS does not acknowledge copies: are two of its three
                servers up?
      - eval_time: 6m
        alertname: NsqdReplicaMissing
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: 'only two of three NATS servers hold the messages of nsqd b: the next failure stops publishing'
      - eval_time: 3m
        alertname: NsqdPartitionWithoutLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: nsqd, topic: t, partition: '0' }
            exp_annotations:
              summary: 'partition 0 of t has no leader: it takes no publishes and delivers nothing'
      - eval_time: 17m
        alertname: NsqdWithoutCopy
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: >-
                2kiB of messages are on the disk of nsqd a alone, and copying them does not go on
      - eval_time: 6m
        alertname: NsqdNotTakenOver
        exp_alerts:
          - exp_labels: { severity: critical, job: nsqd }
            exp_annotations:
              summary: 'the messages of a dead nsqd wait, and no other nsqd takes them over: nsqadmin and their logs say why'
      - eval_time: 15m
        alertname: NsqdCopiesLost
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: NATS has lost copies of nsqd a that it had acknowledged }

  - name: two nodes that gossip, a third that they have lost, and a fourth that is down
    interval: 1m
    input_series:
      - series: nsqd_gossip_members{instance="a",job="nsqd"}
        values: 4x5 3x5 2x20
      - series: nsqd_gossip_members{instance="b",job="nsqd"}
        values: 4x5 3x5 2x20
      - series: nsqd_gossip_members{instance="c",job="nsqd"}
        values: 4x5 3x5 1x20
      - series: nsqd_gossip_members{instance="d",job="nsqd"}
        values: 4x5 stale
    alert_rule_test:
      - eval_time: 11m
        alertname: NsqdApart
        exp_alerts: []
      - eval_time: 20m
        alertname: NsqdApart
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: nsqd }
            exp_annotations:
              summary: >-
                nsqd a sees only 2 of the nodes that gossip: are --gossip-join, key and label right, and is the port of
                --gossip-address open for UDP and TCP?
          - exp_labels: { severity: critical, instance: b, job: nsqd }
            exp_annotations:
              summary: >-
                nsqd b sees only 2 of the nodes that gossip: are --gossip-join, key and label right, and is the port of
                --gossip-address open for UDP and TCP?
          - exp_labels: { severity: critical, instance: c, job: nsqd }
            exp_annotations:
              summary: >-
                nsqd c sees only 1 of the nodes that gossip: are --gossip-join, key and label right, and is the port of
                --gossip-address open for UDP and TCP?

  - name: losses, stalls and pauses on node a, while node b is healthy
    interval: 1m
    input_series:
      - series: nsqd_log_lost_messages_total{instance="a"}
        values: 3x80
      - series: nsqd_log_lost_messages_total{instance="b"}
        values: 0x80
      - series: nsqd_replication_lost_records_total{instance="a"}
        values: 1x80
      - series: nsqd_replication_stranded_copies{instance="a"}
        values: 1x20
      - series: nsqd_time_seconds{instance="a"}
        values: 30+60x20
      - series: nsqd_time_seconds{instance="b"}
        values: 0+60x5 369 420+60x13
      - series: nsqd_schedule_failing{instance="a",schedule="s",topic="t"}
        values: 1x20
      - series: nsqd_schedule_overdue_seconds{instance="b",schedule="r",topic="t"}
        values: 0x20
      - series: nsqd_partition_has_leader{instance="a",topic="t",partition="0"}
        values: 0x20
      - series: nsqd_partition_has_leader{instance="b",topic="t",partition="0"}
        values: 1x20
      - series: nsqd_partition_stalled_seconds{instance="b",topic="t",partition="0"}
        values: 0x20
      - series: nsqd_partition_stalled_seconds{instance="a",topic="t",partition="1"}
        values: 5+60x20
      - series: nsqd_partition_resize_paused_seconds{instance="a",topic="t"}
        values: 0+60x20
      - series: nsqd_partitions_missing{instance="a",topic="u"}
        values: 1x20
      - series: nsqd_partitions_restoring{instance="a",topic="t"}
        values: 1x20
      - series: nsqd_partition_standby_lag_seconds{instance="a",topic="t",partition="1"}
        values: 0+60x20
    alert_rule_test:
      - { eval_time: 14m, alertname: NsqdStandbyBehind }
      - eval_time: 16m
        alertname: NsqdStandbyBehind
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, partition: '1' }
            exp_annotations:
              summary: 'partition 1 of t has no current standby, so its failover would be slow: see `tsq status`'
      - { eval_time: 9m, alertname: NsqdRestoreUnfinished }
      - eval_time: 11m
        alertname: NsqdRestoreUnfinished
        exp_alerts:
          - exp_labels: { severity: critical, topic: t }
            exp_annotations:
              summary: 't refuses publishes until its restore has finished: see `tsq status`'
      - eval_time: 1m
        alertname: NsqdMessagesLost
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'nsqd a has skipped messages that it could not read from its disk'
      - eval_time: 1m
        alertname: NsqdCopiesLost
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'NATS has lost copies of nsqd a that it had acknowledged'
      - { eval_time: 70m, alertname: NsqdMessagesLost }
      - { eval_time: 70m, alertname: NsqdCopiesLost }
      - eval_time: 1m
        alertname: NsqdStrandedCopy
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'nsqd a has the last copy of a shard that NATS has lost: see `tsq status`'
      - eval_time: 11m
        alertname: NsqdClockOff
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 'the clock of nsqd a differs from that of Prometheus by 30s'
      - eval_time: 5m
        alertname: NsqdScheduleFailing
        exp_alerts:
          - exp_labels: { severity: critical, schedule: s, topic: t }
            exp_annotations:
              summary: 'schedule s does not publish to t: see `tsq status`'
      - eval_time: 5m
        alertname: NsqdPartitionStalled
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, topic: t, partition: '0' }
            exp_annotations:
              summary: 'partition 0 of t has a leader, but makes no progress for nsqd a: see `tsq status`'
          - exp_labels: { severity: critical, instance: a, topic: t, partition: '1' }
            exp_annotations:
              summary: 'partition 1 of t has a leader, but makes no progress for nsqd a: see `tsq status`'
      - { eval_time: 1m, alertname: NsqdPublishesPaused }
      - eval_time: 2m
        alertname: NsqdPublishesPaused
        exp_alerts:
          - exp_labels: { severity: critical, topic: t }
            exp_annotations:
              summary: 't has refused publishes for 2m 0s while its partition count changes: setting the old count ends that'
      - eval_time: 5m
        alertname: NsqdPartitionsMissing
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, topic: u }
            exp_annotations:
              summary: 'nsqd a lacks the partitions of u: see `tsq status`'
