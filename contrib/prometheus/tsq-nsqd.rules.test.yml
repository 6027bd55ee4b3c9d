# When each alert fires, and when not: `promtool test rules tsq-nsqd.rules.test.yml`.

rule_files: [tsq-nsqd.rules.yml]
evaluation_interval: 1m

tests:
  - name: a healthy node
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
      # Old dead letters.
      - series: nsqd_channel_depth{instance="a",topic="t.c.dead",channel="kept"}
        values: 200000x60
      - series: nsqd_channel_drain_seconds{instance="a",topic="t.c.dead",channel="kept"}
        values: +Inf+0x60
      - series: nsqd_channel_oldest_message_age_seconds{instance="a",topic="t.c.dead",channel="kept"}
        values: 9000+60x60
      - series: nsqd_replication_up{instance="a"}
        values: 1x60
      - series: nsqd_replication_unmoved{instance="a",job="nsqd"}
        values: 0x20 1x1 0x40
      - series: nsqd_replication_lost_records_total{instance="a"}
        values: 0x60
      # A node that got --replicate-to lately copies what it had.
      - series: nsqd_replication_without_copy_bytes{instance="a"}
        values: 6000-100x60
    promql_expr_test:
      - expr: &firing count without (alertstate, severity, job) (ALERTS{alertstate="firing"})
        eval_time: 45m

  - name: a node that is down
    interval: 1m
    input_series:
      - series: up{job="nsqd",instance="a"}
        values: 0x10
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NsqdDown",instance="a"}', value: 1 }

  - name: a disk that fills up, and a large one with ample room
    interval: 1m
    input_series:
      - series: nsqd_disk_free_bytes{job="nsqd",instance="a"}
        values: 400x20 50x40
      - series: nsqd_disk_size_bytes{job="nsqd",instance="a"}
        values: 1000x60
      - series: nsqd_disk_full_in_seconds{job="nsqd",instance="a"}
        values: 900x60
      - series: nsqd_healthy{job="nsqd",instance="a"}
        values: 1x40 0x20
      - series: nsqd_topic_last_refusal_age_seconds{job="nsqd",instance="a",topic="t",reason="disk"}
        values: _x41 0x20
      - series: nsqd_disk_free_bytes{job="nsqd",instance="b"}
        values: 5e10x60
      - series: nsqd_disk_size_bytes{job="nsqd",instance="b"}
        values: 1e12x60
    promql_expr_test:
      - { expr: *firing, eval_time: 14m }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="NsqdDiskFillsUp",instance="a"}', value: 1 }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="NsqdDiskAlmostFull",instance="a"}', value: 1 }
      - expr: *firing
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="NsqdCannotWrite",instance="a"}', value: 1 }

  - name: a NATS outage with all its symptoms
    interval: 1m
    input_series:
      - series: nsqd_replication_up{job="nsqd",instance="a"}
        values: 0x30
      - series: nsqd_replication_up{job="nsqd",instance="b"}
        values: 0x30
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="t",partition="0"}
        values: 0x30
      - series: nsqd_partition_stalled_seconds{job="nsqd",instance="b",topic="t",partition="1"}
        values: 5+60x30
      - series: nsqd_topic_last_refusal_age_seconds{job="nsqd",instance="a",topic="t",reason="replication"}
        values: 0x30
      - series: nsqd_replication_available_replicas{job="nsqd",instance="a"}
        values: 2x30
      - series: nsqd_replication_without_copy_bytes{job="nsqd",instance="a"}
        values: 2048x30
      - series: nsqd_replication_unmoved{job="nsqd",instance="a"}
        values: 1x30
      - series: nsqd_partitions_missing{job="nsqd",instance="a",topic="u"}
        values: 1x30
      - series: nsqd_partition_standby_lag_seconds{job="nsqd",instance="b",topic="t",partition="1"}
        values: 0+60x30
      - series: nsqd_schedule_failing{job="nsqd",instance="a",schedule="s",topic="t"}
        values: 1x30
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0+60x30
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="NsqdNoQuorum"}', value: 1 }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="NsqdNoQuorum"}', value: 1 }

  - name: NATS fills up
    interval: 1m
    input_series:
      - series: nsqd_nats_storage_free_bytes{job="nsqd",instance="a",server="n"}
        values: 5x30
      - series: nsqd_nats_storage_limit_bytes{job="nsqd",instance="a",server="n"}
        values: 100x30
      - series: nsqd_replication_up{job="nsqd",instance="a"}
        values: 1x10 0x20
      - series: nsqd_replication_full{job="nsqd",instance="a"}
        values: 0x10 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="NsqdNatsAlmostFull"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="NsqdNatsFull"}', value: 1 }

  - name: other files fill the disk of a NATS server, and then a second server stops
    interval: 1m
    input_series:
      - series: nsqd_nats_needed_for_space{job="nsqd",instance="a",server="n"}
        values: 1x30
      - series: nsqd_nats_needed_for_space{job="nsqd",instance="a",server="m"}
        values: 0x30
      - series: nsqd_replication_full{job="nsqd",instance="a"}
        values: 0x10 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="NsqdNatsDiskAlmostFull"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="NsqdNatsFull"}', value: 1 }

  - name: the catalog loses a replica, and then its quorum
    interval: 1m
    input_series:
      - series: nsqd_replication_available_replicas{job="nsqd",instance="a"}
        values: 3x20
      - series: nsqd_nats_stream_available_replicas{job="nsqd",instance="a",stream="catalog"}
        values: 2x10 0x10
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NsqdReplicaMissing"}', value: 1 }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NsqdNoQuorum"}', value: 1 }

  - name: unsafe NATS servers
    interval: 1m
    input_series:
      - series: nsqd_nats_synced{job="nsqd",instance="a",server="n"}
        values: 0x9
      - series: nsqd_nats_synced{job="nsqd",instance="b",server="m"}
        values: 0x9
      - series: nsqd_nats_version_supported{job="nsqd",instance="a",server="n"}
        values: 0x9
      - series: nsqd_replication_available_replicas{job="nsqd",instance="a"}
        values: 2x9
      - series: nsqd_replication_available_replicas{job="nsqd",instance="b"}
        values: 2x9
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NsqdNatsNotSyncing"}', value: 1 }
          - { labels: '{alertname="NsqdNatsTooOld"}', value: 1 }
          - { labels: '{alertname="NsqdReplicaMissing"}', value: 1 }

  - name: an outage of the auth servers
    interval: 1m
    input_series:
      - series: nsqd_auth_unavailable{job="nsqd",instance="a"}
        values: 0 1 0 1x10
      - series: nsqd_auth_unavailable{job="nsqd",instance="b"}
        values: 0 0 0 1x10
    promql_expr_test:
      - { expr: *firing, eval_time: 3m }
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NsqdAuthUnavailable"}', value: 1 }

  - name: certificates
    interval: 1m
    input_series:
      - series: nsqd_certificate_expires_in_seconds{job="nsqd",instance="a",flag="tls-cert"}
        values: 2e6x5 900x20
      - series: nsqd_nats_certificate_expires_in_seconds{job="nsqd",instance="a",server="n"}
        values: 2e6x10 -1x10
    promql_expr_test:
      - { expr: *firing, eval_time: 5m }
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="NsqdCertificateExpiring"}', value: 1 }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NsqdCertificateExpired"}', value: 1 }

  - name: a stalled copy, and a move that keeps failing
    interval: 1m
    input_series:
      - series: nsqd_replication_without_copy_bytes{job="nsqd",instance="a"}
        values: 2048x20
      - series: nsqd_replication_unmoved{job="nsqd",instance="a"}
        values: 1x20
      - series: nsqd_replication_unmoved{job="nsqd",instance="b"}
        values: 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 17m
        exp_samples:
          - { labels: '{alertname="NsqdWithoutCopy",instance="a"}', value: 1 }
          - { labels: '{alertname="NsqdMoveStuck"}', value: 1 }

  - name: losses count for an hour
    interval: 1m
    input_series:
      - series: nsqd_log_lost_messages_total{job="nsqd",instance="a"}
        values: 3x80
      - series: nsqd_log_lost_messages_total{job="nsqd",instance="b"}
        values: 0x80
      - series: nsqd_last_discard_age_seconds{job="nsqd",instance="b",topic="t",reason="expired"}
        values: 0x80
      - series: nsqd_last_discard_age_seconds{job="nsqd",instance="c",topic="t",reason="damaged"}
        values: 0+60x80
      - series: nsqd_replication_lost_records_total{job="nsqd",instance="a"}
        values: 1x80
      - series: nsqd_replication_lost_records_total{job="nsqd",instance="b"}
        values: 0x10 3x70
      - series: nsqd_replication_stranded_copies{job="nsqd",instance="a"}
        values: 1x20 0x60
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="NsqdMessagesLost",instance="a"}', value: 1 }
          - { labels: '{alertname="NsqdMessagesLost",instance="c"}', value: 1 }
          - { labels: '{alertname="NsqdStrandedCopy"}', value: 1 }
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="NsqdCopiesLost"}', value: 1 }
      - { expr: *firing, eval_time: 75m }

  - name: partitions without a leader
    interval: 1m
    input_series:
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="t",partition="0"}
        values: 1 0x9
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="t",partition="1"}
        values: 1 0x9
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="NsqdPartitionWithoutLeader",topic="t"}', value: 1 }

  - name: three topics without a leader are named, and a fourth makes it one alert
    interval: 1m
    input_series:
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="t",partition="0"}
        values: 0x20
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="u",partition="0"}
        values: 0x20
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="v",partition="0"}
        values: 0x20
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="w",partition="0"}
        values: 1x5 0x15
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="NsqdPartitionWithoutLeader",topic="t"}', value: 1 }
          - { labels: '{alertname="NsqdPartitionWithoutLeader",topic="u"}', value: 1 }
          - { labels: '{alertname="NsqdPartitionWithoutLeader",topic="v"}', value: 1 }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="NsqdPartitionWithoutLeader"}', value: 1 }

  - name: a leader that one node does not hear, and then one that confirms nothing
    interval: 1m
    input_series:
      - series: nsqd_partition_has_leader{job="nsqd",instance="a",topic="t",partition="0"}
        values: 0x5 1x15
      - series: nsqd_partition_has_leader{job="nsqd",instance="b",topic="t",partition="0"}
        values: 1x20
      - series: nsqd_partition_stalled_seconds{job="nsqd",instance="a",topic="t",partition="1"}
        values: 0x10 5+60x10
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NsqdPartitionStalled",topic="t"}', value: 1 }
      - { expr: *firing, eval_time: 8m }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NsqdPartitionStalled",topic="t"}', value: 1 }

  - name: other problems of partitions
    interval: 1m
    input_series:
      - series: nsqd_partition_resize_paused_seconds{job="nsqd",instance="a",topic="t"}
        values: 0+60x20
      - series: nsqd_partitions_missing{job="nsqd",instance="a",topic="u"}
        values: 1x20
      - series: nsqd_partitions_restoring{job="nsqd",instance="a",topic="v"}
        values: 1x20
      - series: nsqd_partition_standby_lag_seconds{job="nsqd",instance="a",topic="t",partition="1"}
        values: 0+60x20
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="NsqdPublishesPaused",topic="t"}', value: 1 }
          - { labels: '{alertname="NsqdPartitionsMissing",topic="u"}', value: 1 }
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="NsqdPublishesPaused",topic="t"}', value: 1 }
          - { labels: '{alertname="NsqdPartitionsMissing",topic="u"}', value: 1 }
          - { labels: '{alertname="NsqdRestoreUnfinished",topic="v"}', value: 1 }
          - { labels: '{alertname="NsqdStandbyBehind",topic="t"}', value: 1 }

  - name: a node cannot keep the durability of two topics
    interval: 1m
    input_series:
      - series: nsqd_topic_durability_gap{job="nsqd",instance="a",topic="t"}
        values: 1x20
      - series: nsqd_topic_durability_gap{job="nsqd",instance="a",topic="u"}
        values: 1x20
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NsqdDurabilityGap",instance="a"}', value: 1 }

  - name: a node leaves gossip, and then another is cut off
    interval: 1m
    input_series:
      - series: nsqd_gossip_members{job="nsqd",instance="a"}
        values: 4x5 3x5 2x20
      - series: nsqd_gossip_members{job="nsqd",instance="b"}
        values: 4x5 3x5 2x20
      - series: nsqd_gossip_members{job="nsqd",instance="c"}
        values: 4x5 3x5 1x20
      - series: nsqd_gossip_members{job="nsqd",instance="d"}
        values: 4x5 stale
    promql_expr_test:
      - { expr: *firing, eval_time: 11m }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="NsqdApart"}', value: 1 }

  - name: a wrong clock, and one slow scrape
    interval: 1m
    input_series:
      - series: nsqd_time_seconds{job="nsqd",instance="a"}
        values: 30+60x20
      - series: nsqd_time_seconds{job="nsqd",instance="b"}
        values: 0+60x5 369 420+60x13
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="NsqdClockOff",instance="a"}', value: 1 }

  - name: a schedule that fails
    interval: 1m
    input_series:
      - series: nsqd_schedule_failing{job="nsqd",instance="a",schedule="s",topic="t"}
        values: 1x20
      - series: nsqd_schedule_overdue_seconds{job="nsqd",instance="b",schedule="r",topic="t"}
        values: 0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NsqdScheduleFailing",schedule="s",topic="t"}', value: 1 }

  - name: refusals
    interval: 1m
    input_series:
      - series: nsqd_topic_last_refusal_age_seconds{job="nsqd",instance="a",topic="t",reason="max_depth"}
        values: 1x5 61+60x15
      - series: nsqd_topic_last_refusal_age_seconds{job="nsqd",instance="b",topic="t",reason="max_depth"}
        values: 1x5 61+60x15
      - series: nsqd_topic_last_refusal_age_seconds{job="nsqd",instance="a",topic="t",reason="stopping"}
        values: 1x20
      - series: nsqd_topic_last_refusal_age_seconds{job="nsqd",instance="a",topic="u",reason="replication"}
        values: 1+60x10 1x10
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="NsqdPublishesRefused",topic="t",reason="max_depth"}', value: 1 }
      - { expr: *firing, eval_time: 8m }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NsqdPublishesRefused",reason="replication"}', value: 1 }

  - name: a node without a consumer, once another has one
    interval: 1m
    input_series:
      - series: nsqd_channel_stalled_seconds{job="nsqd",instance="a",topic="t",channel="c",reason="no_consumer"}
        values: 0+60x30
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0+60x30
      - series: nsqd_channel_clients{job="nsqd",instance="b",topic="t",channel="c"}
        values: 0x10 1x20
      - series: nsqd_channel_stalled_seconds{job="nsqd",instance="a",topic="t",channel="d",reason="paused"}
        values: 0+60x30
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="NsqdDeliveryStalled",topic="t",channel="c"}', value: 1 }

  - name: a consumer that finishes nothing
    interval: 1m
    input_series:
      - series: nsqd_channel_clients{job="nsqd",instance="a",topic="t",channel="c"}
        values: 1x60
      - series: nsqd_channel_timeouts_total{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0+5x60
      - series: nsqd_channel_finished_total{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0+100x10 1000x50
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="NsqdDeadConsumer",topic="t",channel="c"}', value: 1 }

  - name: a channel that falls behind
    interval: 1m
    input_series:
      - series: nsqd_channel_depth{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0+10000x60
      - series: nsqd_channel_drain_seconds{job="nsqd",instance="a",topic="t",channel="c"}
        values: +Inf+0x60
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0+60x60
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="NsqdChannelFallsBehind",topic="t",channel="c"}', value: 1 }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="NsqdDeepChannel",topic="t",channel="c"}', value: 1 }

  - name: messages that no filter accepts
    interval: 1m
    input_series:
      - series: up{job="nsqd",instance="a"}
        values: 1x60
      - series: nsqd_topic_unmatched_total{job="nsqd",instance="a",topic="once"}
        values: 0x20 1x40
      - series: nsqd_topic_unmatched_total{job="nsqd",instance="a",topic="new"}
        values: _x20 3x40
      - series: nsqd_topic_unmatched_total{job="nsqd",instance="a",topic="earlier"}
        values: 7x60
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="NsqdUnmatchedMessages",topic="once"}', value: 1 }
          - { labels: '{alertname="NsqdUnmatchedMessages",topic="new"}', value: 1 }
      - { expr: *firing, eval_time: 45m }

  - name: a filter that skips everything, but not one for a rare event or on a quiet topic
    interval: 1m
    input_series:
      - series: nsqd_channel_filtered_total{job="nsqd",instance="a",topic="t",channel="misspelled"}
        values: 0+50x180
      - series: nsqd_channel_messages_total{job="nsqd",instance="a",topic="t",channel="misspelled"}
        values: 0x180
      - series: nsqd_channel_filtered_total{job="nsqd",instance="a",topic="t",channel="rare"}
        values: 0+50x180
      - series: nsqd_channel_messages_total{job="nsqd",instance="a",topic="t",channel="rare"}
        values: 0x180
      - series: nsqd_channel_filtered_total{job="nsqd",instance="b",topic="t",channel="rare"}
        values: 0+50x180
      - series: nsqd_channel_messages_total{job="nsqd",instance="b",topic="t",channel="rare"}
        values: 0x5 1x175
      - series: nsqd_channel_filtered_total{job="nsqd",instance="a",topic="t",channel="quiet"}
        values: 0+1x180
      - series: nsqd_channel_messages_total{job="nsqd",instance="a",topic="t",channel="quiet"}
        values: 0x180
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - expr: *firing
        eval_time: 170m
        exp_samples:
          - { labels: '{alertname="NsqdFilterSkipsAll",topic="t",channel="misspelled"}', value: 1 }

  - name: old messages
    interval: 1m
    input_series:
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0+60x60
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="b",topic="t",channel="c"}
        values: 0+60x60
      - series: nsqd_topic_oldest_message_age_seconds{job="nsqd",instance="a",topic="u"}
        values: 0+60x60
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="NsqdOldMessages",topic="t",channel="c"}', value: 1 }
          - { labels: '{alertname="NsqdTopicWithoutChannel",topic="u"}', value: 1 }

  - name: delayed messages are old only once they have waited, and those behind a rate never
    interval: 1m
    input_series:
      - series: nsqd_channel_depth{job="nsqd",instance="a",topic="t",channel="delayed"}
        values: 0x10 50x40
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="delayed"}
        values: 0x10 3600+60x40
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="limited"}
        values: 0+60x50
      - series: nsqd_channel_stalled_seconds{job="nsqd",instance="a",topic="t",channel="limited",reason="rate"}
        values: 0+60x50
    promql_expr_test:
      - { expr: *firing, eval_time: 25m }
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="NsqdOldMessages",topic="t",channel="delayed"}', value: 1 }

  - name: handlers that fail every message
    interval: 1m
    input_series:
      - series: nsqd_channel_stalled_seconds{job="nsqd",instance="a",topic="t",channel="c",reason="failing"}
        values: 60+60x5
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="NsqdDeadConsumer",topic="t",channel="c"}', value: 1 }

  - name: dead letters
    interval: 1m
    input_series:
      - series: nsqd_channel_dead_total{job="nsqd",instance="a",topic="t",channel="c"}
        values: 0x10 3x50
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NsqdDeadLetters",topic="t",channel="c"}', value: 1 }
      - { expr: *firing, eval_time: 30m }

  - name: dead letters before the first scrape of their channel
    interval: 1m
    input_series:
      - series: up{job="nsqd",instance="a"}
        values: 1x60
      - series: nsqd_channel_dead_total{job="nsqd",instance="a",topic="t",channel="c"}
        values: _x10 40x50
    promql_expr_test:
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NsqdDeadLetters",topic="t",channel="c"}', value: 1 }
      - { expr: *firing, eval_time: 30m }

  - name: a pointer that matches nothing
    interval: 1m
    input_series:
      - series: nsqd_pointer_unmatched{job="nsqd",instance="a",topic="t",setting="dedupe_by"}
        values: 1x5
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="NsqdPointerUnmatched",topic="t",setting="dedupe_by"}', value: 1 }

  - name: an ephemeral topic needs no channel
    interval: 1m
    input_series:
      - series: nsqd_topic_oldest_message_age_seconds{job="nsqd",instance="a",topic="t#ephemeral"}
        values: 0+60x60
    promql_expr_test:
      - { expr: *firing, eval_time: 30m }

  - name: a disk that half works
    interval: 1m
    input_series:
      - series: nsqd_log_unreadable_segments{instance="a"}
        values: 0 1 0 1x3 0x5
      - series: nsqd_log_stalled_seconds{instance="b"}
        values: 0 5 0 40 100 160 0x5
      - series: nsqd_unsaved_files{instance="c"}
        values: 0 1 0 1x3 0x5
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NsqdCannotRead",instance="a"}', value: 1 }
          - { labels: '{alertname="NsqdDiskStalled",instance="b"}', value: 1 }
          - { labels: '{alertname="NsqdStateUnsaved",instance="c"}', value: 1 }
      - { expr: *firing, eval_time: 9m }

  - name: alert_after replaces the fixed limits, and never also accepts failures
    interval: 1m
    input_series:
      - series: nsqd_channel_alert_after_seconds{job="nsqd",instance="a",topic="t",channel="nightly"}
        values: 93600x30
      - series: nsqd_channel_depth{job="nsqd",instance="a",topic="t",channel="nightly"}
        values: 200000+1000x30
      - series: nsqd_channel_drain_seconds{job="nsqd",instance="a",topic="t",channel="nightly"}
        values: 9000x30
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="nightly"}
        values: 1000+60x30
      - series: nsqd_channel_stalled_seconds{job="nsqd",instance="a",topic="t",channel="nightly",reason="not_ready"}
        values: 1000+60x30
      - series: nsqd_channel_alert_after_seconds{job="nsqd",instance="a",topic="t",channel="late"}
        values: 60x30
      - series: nsqd_channel_depth{job="nsqd",instance="a",topic="t",channel="late"}
        values: 200000+1000x30
      - series: nsqd_channel_drain_seconds{job="nsqd",instance="a",topic="t",channel="late"}
        values: 9000x30
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="late"}
        values: 1000+60x30
      - series: nsqd_channel_stalled_seconds{job="nsqd",instance="a",topic="t",channel="late",reason="not_ready"}
        values: 1000+60x30
      - series: nsqd_channel_alert_after_seconds{job="nsqd",instance="a",topic="t",channel="canary"}
        values: +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf
      - series: nsqd_channel_depth{job="nsqd",instance="a",topic="t",channel="canary"}
        values: 200000+1000x30
      - series: nsqd_channel_drain_seconds{job="nsqd",instance="a",topic="t",channel="canary"}
        values: 9000x30
      - series: nsqd_channel_oldest_message_age_seconds{job="nsqd",instance="a",topic="t",channel="canary"}
        values: 1000+60x30
      - series: nsqd_channel_stalled_seconds{job="nsqd",instance="a",topic="t",channel="canary",reason="failing"}
        values: 1000+60x30
      - series: nsqd_channel_overdue_seconds{job="nsqd",instance="a",topic="t",channel="late"}
        values: 940+60x30
      - series: nsqd_topic_oldest_message_age_seconds{job="nsqd",instance="a",topic="t"}
        values: 1000+60x30
    promql_expr_test:
      - expr: count by (alertname, channel) (ALERTS)
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="NsqdBacklogOverdue",channel="late"}'
            value: 1
