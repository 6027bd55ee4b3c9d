# Alerts on nsqd's /metrics (docs/reference/metrics.md). Use one scrape job per cluster; NsqdDown expects the name `nsqd`.
#
#   rule_files: [tsq-nsqd.rules.yml]
#
# The annotation `finding` is the code under which `tsq status` reports the problem, with the nodes concerned. `runbook_url`
# is relative to tsq's repository: prefix it with the address of your copy.
#
# Causes come first. `unless ALERTS` silences their symptoms, so that one outage raises one alert.
#
# After adjusting the limits to your traffic, run `promtool test rules tsq-nsqd.rules.test.yml`.

groups:
  - name: tsq-nsqd
    rules:
      # ---- Nodes ----

      - alert: NsqdDown
        expr: up{job="nsqd"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} does not answer
          next: Check that it is running and can be reached.
          finding: UNREACHABLE
          runbook_url: docs/guides/run/troubleshooting.md#clients-cannot-connect

      - alert: NsqdCannotWrite
        expr: nsqd_healthy == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} refuses publishes, since its log cannot be written
          next: '`tsq status` names the error, or what holds the space.'
          finding: DISK_FAILING
          runbook_url: docs/guides/run/troubleshooting.md#the-disk-is-full

      - alert: NsqdDiskAlmostFull
        expr: >-
          nsqd_disk_free_bytes / nsqd_disk_size_bytes < 0.1 and nsqd_disk_free_bytes < 10 * 1024 ^ 3
          unless on (job, instance) ALERTS{alertname="NsqdCannotWrite"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left
          next: Enlarge the disk, or free the space that `tsq status` names.
          finding: DISK_ALMOST_FULL
          runbook_url: docs/guides/run/troubleshooting.md#the-disk-is-full

      - alert: NsqdDiskFillsUp
        expr: >-
          nsqd_disk_full_in_seconds < 4 * 3600 and nsqd_disk_free_bytes / nsqd_disk_size_bytes < 0.5
          unless on (job, instance) ALERTS{alertname=~"NsqdCannotWrite|NsqdDiskAlmostFull",alertstate="firing"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: at this rate, the disk of nsqd {{ $labels.instance }} is full in {{ $value | humanizeDuration }}
          next: Enlarge the disk, or free the space that `tsq status` names.
          finding: DISK_FILLING
          runbook_url: docs/guides/run/troubleshooting.md#the-disk-is-full

      - alert: NsqdStateUnsaved
        expr: nsqd_unsaved_files > 0 unless on (job, instance) nsqd_healthy == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} cannot save the state of a topic, so a restart would redeliver messages
          next: Correct the owner and mode of the folder of the topic that `tsq status` names.
          finding: STATE_UNSAVED
          runbook_url: docs/guides/run/troubleshooting.md#the-disk-refuses-writes

      - alert: NsqdCannotRead
        expr: nsqd_log_unreadable_segments > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} cannot read a segment, so the channels that need it are waiting
          next: Correct the owner and mode of the file that `tsq status` names, or repair the disk.
          finding: SEGMENT_UNREADABLE
          runbook_url: docs/guides/run/troubleshooting.md#read-errors

      - alert: NsqdDiskStalled
        expr: nsqd_log_stalled_seconds >= 30
        labels: { severity: critical }
        annotations:
          summary: the disk of nsqd {{ $labels.instance }} has not answered for {{ $value | humanizeDuration }}
          next: Check the volume and the kernel log.
          finding: DISK_STALLED
          runbook_url: docs/guides/run/troubleshooting.md#read-errors

      - alert: NsqdMessagesLost
        expr: >-
          count by (job, instance) (increase(nsqd_log_lost_messages_total[1h]) > 0
          or (nsqd_log_lost_messages_total > 0 unless nsqd_log_lost_messages_total offset 1h)
          or nsqd_last_discard_age_seconds{reason=~"lost|damaged"} < 3600)
        labels: { severity: critical }
        annotations:
          summary: nsqd {{ $labels.instance }} has skipped messages that it could not read from its disk
          next: Check the disk. Restore a backup, or publish the messages again.
          finding: MESSAGES_LOST
          runbook_url: docs/guides/run/troubleshooting.md#read-errors

      - alert: NsqdClockOff
        # A slow scrape looks like a clock that is ahead, so the smallest difference counts.
        expr: min_over_time(abs(nsqd_time_seconds - timestamp(nsqd_time_seconds))[5m:1m]) > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            the clock of nsqd {{ $labels.instance }} differs from that of Prometheus by {{ $value | humanizeDuration }}
          next: Synchronize the clocks.
          finding: CLOCK_DIFFERENCE
          runbook_url: docs/guides/run/troubleshooting.md#other-findings

      - alert: NsqdAuthUnavailable
        expr: max by (job) (nsqd_auth_unavailable) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Clients cannot log in, since no auth server gives a valid response
          next: Check the servers in --auth-http-address. nsqd's log has their errors.
          finding: AUTH_UNAVAILABLE
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-at-risk

      - alert: NsqdCertificateExpired
        expr: min by (job) (nsqd_certificate_expires_in_seconds or nsqd_nats_certificate_expires_in_seconds) <= 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: a certificate of nsqd or NATS has expired
          next: Replace the certificate that `tsq status` names.
          finding: CERTIFICATE_EXPIRED
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-at-risk

      - alert: NsqdCertificateExpiring
        expr: >-
          min by (job) (nsqd_certificate_expires_in_seconds or nsqd_nats_certificate_expires_in_seconds)
          > 0 < 14 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: a certificate of nsqd or NATS expires in {{ $value | humanizeDuration }}
          next: Replace the certificate that `tsq status` names.
          finding: CERTIFICATE_EXPIRING
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-at-risk

      # ---- NATS, with --replicate-to ----

      - alert: NsqdNatsFull
        expr: count by (job) (nsqd_replication_full == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: NATS storage is full, so publishes to replicated topics are refused
          next: Raise its limit, or free the space that `tsq status` names.
          finding: NATS_FULL
          runbook_url: docs/guides/run/troubleshooting.md#nats-is-full

      - alert: NsqdNoQuorum
        expr: >-
          count by (job) ((nsqd_replication_up == 0 unless nsqd_replication_full == 1)
          or nsqd_nats_stream_available_replicas == 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: NATS does not acknowledge writes, so publishes to replicated topics are refused
          next: Check that two of the three NATS servers are running, and that every nsqd can reach them.
          finding: NO_QUORUM
          runbook_url: docs/guides/run/troubleshooting.md#nats-is-unavailable

      - alert: NsqdReplicaMissing
        expr: >-
          min by (job) ((nsqd_replication_available_replicas or nsqd_nats_stream_available_replicas) > 0) < 3
          unless on (job) ALERTS{alertname="NsqdNoQuorum"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'some data is on only {{ $value }} of 3 NATS servers: the next failure stops publishing'
          next: Repair the server or link that `tsq status` names.
          finding: NATS_SERVER_MISSING
          runbook_url: docs/guides/run/troubleshooting.md#nats-is-unavailable

      - alert: NsqdNatsNotSyncing
        expr: count by (job) (min by (job, server) (nsqd_nats_synced) == 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: NATS does not sync on {{ $value }} of its servers, so a power cut can lose acknowledged messages
          next: 'Set "sync_interval: always" in the jetstream block, and restart one server at a time, each once `tsq ok-to-stop` succeeds.'
          finding: NATS_NOT_SYNCING
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-at-risk

      - alert: NsqdNatsTooOld
        expr: count by (job) (min by (job, server) (nsqd_nats_version_supported) == 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: NATS is too old on {{ $value }} of its servers, and can lose acknowledged messages
          next: Upgrade the servers that `tsq status` names, one at a time, each once `tsq ok-to-stop` succeeds.
          finding: NATS_TOO_OLD
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-at-risk

      - alert: NsqdNatsAlmostFull
        expr: >-
          min by (job) (nsqd_nats_storage_free_bytes / nsqd_nats_storage_limit_bytes < 0.1
          and nsqd_nats_storage_free_bytes < 10 * 1024 ^ 3)
          unless on (job) ALERTS{alertname="NsqdNatsFull"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: a NATS server has {{ $value | humanizePercentage }} of its storage left
          next: Raise max_file_store, or free the space that `tsq status` names.
          finding: NATS_ALMOST_FULL
          runbook_url: docs/guides/run/troubleshooting.md#nats-is-full

      - alert: NsqdNatsDiskAlmostFull
        expr: >-
          max by (job) (nsqd_nats_needed_for_space) == 1
          unless on (job) ALERTS{alertname="NsqdNatsFull"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: the disk of a NATS server is nearly full, so publishes are refused if another server stops
          next: Free the space that `tsq status` names, and stop no machine until then.
          finding: NATS_ALMOST_FULL
          runbook_url: docs/guides/run/troubleshooting.md#nats-is-full

      - alert: NsqdStrandedCopy
        expr: sum by (job) (nsqd_replication_stranded_copies) > 0
        labels: { severity: critical }
        annotations:
          summary: NATS has lost acknowledged records, and their last copy is on the disk of an nsqd
          next: Run `tsq stranded deliver`.
          finding: STRANDED_COPY
          runbook_url: docs/guides/run/troubleshooting.md#nats-has-lost-data

      - alert: NsqdCopiesLost
        # The second part is for a loss that a new node has found before its first scrape.
        expr: >-
          count by (job) (increase(nsqd_replication_lost_records_total[1h]) > 0
          or (nsqd_replication_lost_records_total > 0 unless nsqd_replication_lost_records_total offset 1h))
          unless on (job) ALERTS{alertname="NsqdStrandedCopy"}
        labels: { severity: critical }
        annotations:
          summary: NATS has lost records that it had acknowledged
          next: Keep the disk of every nsqd. `tsq status` says whether messages are missing.
          finding: MESSAGES_LOST
          runbook_url: docs/guides/run/troubleshooting.md#nats-has-lost-data

      - alert: NsqdWithoutCopy
        expr: >-
          nsqd_replication_without_copy_bytes > 0 and delta(nsqd_replication_without_copy_bytes[10m]) >= 0
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ $value | humanize1024 }}B of messages are only on the disk of nsqd {{ $labels.instance }}, and their
            move to a leader has stalled
          next: Keep that node running, and remove the cause that `tsq status` names.
          finding: MOVING
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      - alert: NsqdMoveStuck
        expr: >-
          max by (job) (nsqd_replication_unmoved) > 0
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: some messages cannot move to the leader of their topic
          next: Remove the cause that `tsq status` names.
          finding: MOVING
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      # ---- Leaders and partitions ----
      #
      # These alerts have the label `topic` while at most three topics are affected. A larger outage raises one without it.

      - record: job_topic:restoring:max
        expr: max by (job, topic) (nsqd_partitions_restoring) == 1

      - record: job_topic:partitions_missing:max
        expr: max by (job, topic) (nsqd_partitions_missing) == 1

      - record: job_topic:leaderless:count
        # The range keeps successive failovers of different partitions from adding up. It exceeds the default
        # scrape interval, because Prometheus 3 omits a sample at its start.
        expr: count by (job, topic) (max by (job, topic, partition) (max_over_time(nsqd_partition_has_leader[61s])) == 0)

      - record: job_topic:stalled:count
        # The second part is for a node that does not hear from a leader that others know.
        expr: >-
          count by (job, topic) (count by (job, topic, partition) (nsqd_partition_stalled_seconds > 0
          or (nsqd_partition_has_leader == 0 and on (job, topic, partition) nsqd_partition_has_leader == 1))
          unless on (job, topic) nsqd_partitions_restoring == 1)

      - record: job_topic:standby_behind:count
        expr: count by (job, topic) (max by (job, topic, partition) (nsqd_partition_standby_lag_seconds) > 900)

      - alert: NsqdPublishesPaused
        expr: max by (job, topic) (nsqd_partition_resize_paused_seconds) > 60
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ $labels.topic }} has refused publishes for {{ $value | humanizeDuration }} while its partition count
            changes
          next: Let its consumers finish their backlog, or set the old count again.
          finding: RESIZING
          runbook_url: docs/guides/run/troubleshooting.md#publishes-fail

      - alert: NsqdRestoreUnfinished
        expr: >-
          (job_topic:restoring:max and on (job) count by (job) (job_topic:restoring:max) <= 3
          or on (job) sum by (job) (job_topic:restoring:max))
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: an unfinished restore makes {{ with $labels.topic }}{{ . }}{{ else }}several topics{{ end }} refuse publishes
          next: If `tsq restore` is no longer running, run the same command again.
          finding: RESTORING
          runbook_url: docs/guides/run/troubleshooting.md#publishes-fail

      - alert: NsqdPartitionsMissing
        expr: >-
          (job_topic:partitions_missing:max and on (job) count by (job) (job_topic:partitions_missing:max) <= 3
          or on (job) sum by (job) (job_topic:partitions_missing:max))
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: the catalog lacks the partitions of {{ with $labels.topic }}{{ . }}{{ else }}several topics{{ end }}
          next: Restore the topics that `tsq status` names, or partition them again.
          finding: PARTITIONS_MISSING
          runbook_url: docs/guides/run/troubleshooting.md#nats-has-lost-data

      - alert: NsqdDurabilityGap
        expr: >-
          count by (job, instance) (nsqd_topic_durability_gap == 1)
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionsMissing"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} refuses publishes to topics that must be replicated'
          next: Restart that nsqd with --replicate-to. `tsq status` names the topics.
          finding: DURABILITY_GAP
          runbook_url: docs/guides/run/troubleshooting.md#nodes-differ

      - alert: NsqdPartitionWithoutLeader
        expr: >-
          (job_topic:leaderless:count and on (job) count by (job) (job_topic:leaderless:count) <= 3
          or on (job) sum by (job) (job_topic:leaderless:count))
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            a leader is missing for {{ with $labels.topic }}{{ . }}{{ else }}several topics{{ end }},
            so publishes and deliveries have stopped there
          next: Check NATS, and that some node is neither draining nor out of disk space.
          finding: NO_LEADER
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      - alert: NsqdPartitionStalled
        expr: >-
          (job_topic:stalled:count and on (job) count by (job) (job_topic:stalled:count) <= 3
          or on (job) sum by (job) (job_topic:stalled:count))
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            there is no progress in {{ with $labels.topic }}{{ . }}{{ else }}several topics{{ end }},
            although there is a leader
          next: Check the connections to NATS of the nodes that `tsq status` names.
          finding: PARTITION_STALLED
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      - alert: NsqdStandbyBehind
        expr: >-
          (job_topic:standby_behind:count and on (job) count by (job) (job_topic:standby_behind:count) <= 3
          or on (job) sum by (job) (job_topic:standby_behind:count))
          unless on (job) ALERTS{alertname=~"NsqdDown|NsqdNoQuorum|NsqdNatsFull"}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            there is no current standby for {{ $value }} of the partitions of
            {{ with $labels.topic }}{{ . }}{{ else }}several topics{{ end }}, so their failover would be slow
          next: Check the other nodes' --replicate-standby and disk space.
          finding: STANDBY_BEHIND
          runbook_url: docs/guides/run/troubleshooting.md#other-findings

      # ---- Gossip, with --gossip-address ----

      - alert: NsqdApart
        expr: count by (job) (nsqd_gossip_members < on (job) group_left () count by (job) (nsqd_gossip_members))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: gossip does not show all running nodes to {{ $value }} of them
          next: Check --gossip-join, the key and the label, and that the gossip port is open for UDP and TCP.
          finding: GOSSIP_SPLIT
          runbook_url: docs/guides/run/troubleshooting.md#other-findings

      # ---- Topics and channels ----

      - alert: NsqdScheduleFailing
        expr: >-
          max by (job, schedule, topic) ((nsqd_schedule_failing == 1 or nsqd_schedule_overdue_seconds > 300)
          unless on (job, instance) nsqd_healthy == 0)
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionWithoutLeader|NsqdPartitionStalled"}
          unless on (job, topic) ALERTS{alertname=~"NsqdPublishesRefused|NsqdPublishesPaused"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: schedule {{ $labels.schedule }} does not publish to {{ $labels.topic }}
          next: Remove the cause that `tsq status` names.
          finding: SCHEDULE_FAILING
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      - alert: NsqdPublishesRefused
        # The second part covers all topics, and ignores the few seconds of a failover.
        expr: >-
          min by (job, topic, reason) (nsqd_topic_last_refusal_age_seconds{reason=~"max_depth|other"}) < 60
          or (min by (job, reason) (nsqd_topic_last_refusal_age_seconds{reason=~"disk|replication"}) < 15
          unless on (job) ALERTS{alertname=~"NsqdCannotWrite|NsqdPartitionsMissing"}
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdNatsNotSyncing|NsqdPartitionWithoutLeader|NsqdPartitionStalled"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: publishes{{ with $labels.topic }} to {{ . }}{{ end }} are refused ({{ $labels.reason }})
          next: For max_depth, add consumers or raise that limit. Otherwise `tsq status` shows the error.
          finding: PUBLISHES_REFUSED
          runbook_url: docs/guides/run/troubleshooting.md#publishes-fail

      - alert: NsqdDeadConsumer
        expr: >-
          count by (job, topic, channel) (nsqd_channel_stalled_seconds{reason=~"unanswered|failing|disconnecting"} >= 60
          or (increase(nsqd_channel_timeouts_total[10m]) > 0 and increase(nsqd_channel_finished_total[10m]) == 0
          and nsqd_channel_clients > 0))
          unless on (job, topic, channel) nsqd_channel_alert_after_seconds == +Inf
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionWithoutLeader|NsqdPartitionStalled"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: consumers of channel {{ $labels.channel }} of {{ $labels.topic }} finish nothing
          next: Check their handlers, or raise their message timeout. Restart one that hangs.
          finding: DELIVERY_STALLED
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      - alert: NsqdDeliveryStalled
        expr: >-
          max by (job, topic, channel) (nsqd_channel_stalled_seconds{reason=~"blocked_key|unknown"} >= 60
          or (nsqd_channel_stalled_seconds{reason="not_ready"} >= 60
          or (nsqd_channel_stalled_seconds{reason="no_consumer"} >= 90 and on (job, topic, channel) nsqd_channel_clients > 0)
          or (nsqd_channel_stalled_seconds{reason="no_channel"} >= 90 and on (job, topic) nsqd_channel_clients > 0))
          unless on (job, instance, topic, channel) nsqd_channel_alert_after_seconds)
          unless on (job, topic, channel) nsqd_channel_alert_after_seconds == +Inf
          unless on (job, topic, channel) ALERTS{alertname="NsqdDeadConsumer"}
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionWithoutLeader|NsqdPartitionStalled"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            messages of {{ $labels.topic }}{{ with $labels.channel }} in channel {{ . }}{{ end }} have not been
            delivered for {{ $value | humanizeDuration }}
          next: >-
            Connect consumers to every nsqd, raise their max_in_flight, or fix the handler of a blocked key. `tsq
            status` says which.
          finding: DELIVERY_STALLED
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      - alert: NsqdPointerUnmatched
        expr: max by (job, topic, channel, setting) (nsqd_pointer_unmatched) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.setting }} of {{ $labels.topic }} matches nothing in its messages, so it has no effect'
          next: Correct the setting or the producer. `tsq status` suggests a near match.
          finding: POINTER_UNMATCHED
          runbook_url: docs/guides/run/troubleshooting.md#messages-arrive-twice-or-out-of-order

      - alert: NsqdDeadLetters
        # A new channel can have dead letters before its first scrape.
        expr: >-
          sum by (job, topic, channel) (increase(nsqd_channel_dead_total[5m]) > 0
          or ((nsqd_channel_dead_total > 0 unless nsqd_channel_dead_total offset 5m) and on (job, instance) up offset 5m == 1))
        labels: { severity: warning }
        annotations:
          summary: messages of {{ $labels.topic }} have failed too often in channel {{ $labels.channel }}
          next: See why with `tsq dead list {{ $labels.topic }} {{ $labels.channel }}`.
          finding: DEAD_LETTERS
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered

      - alert: NsqdUnmatchedMessages
        # A new filter can skip messages before its topic's series is first scraped.
        expr: >-
          sum by (job, topic) (increase(nsqd_topic_unmatched_total[15m]) > 0
          or ((nsqd_topic_unmatched_total > 0 unless nsqd_topic_unmatched_total offset 15m) and on (job, instance) up offset 15m == 1))
        labels: { severity: warning }
        annotations:
          summary: no channel's filter has accepted some messages of {{ $labels.topic }}
          next: Compare the filters of `tsq topic show {{ $labels.topic }}` with what its publishers send.
          finding: MESSAGES_UNMATCHED
          runbook_url: docs/guides/run/troubleshooting.md#a-filter-skips-too-much

      - alert: NsqdFilterSkipsAll
        # Silence it for a channel whose events are rarer than one in six hours.
        expr: >-
          sum by (job, topic, channel) (increase(nsqd_channel_filtered_total[1h])) >= 100
          unless sum by (job, topic, channel) (increase(nsqd_channel_messages_total[6h])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: the filter of channel {{ $labels.channel }} skips every message of {{ $labels.topic }}
          next: Check the spelling of its values with `tsq channel show {{ $labels.topic }} {{ $labels.channel }}`.
          finding: FILTER_FIELD_MISSING
          runbook_url: docs/guides/run/troubleshooting.md#a-filter-skips-too-much

      - alert: NsqdBacklogOverdue
        # For a channel with alert_after, this rule replaces the fixed limits of the following ones.
        expr: >-
          max by (job, topic, channel) (nsqd_channel_overdue_seconds) > 0
          unless on (job, topic, channel) ALERTS{alertname=~"NsqdDeadConsumer|NsqdDeliveryStalled",alertstate="firing"}
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionWithoutLeader|NsqdPartitionStalled"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            messages of {{ $labels.topic }}{{ with $labels.channel }} in channel {{ . }}{{ end }} have waited for
            {{ $value | humanizeDuration }} longer than alert_after allows
          next: Start or add consumers, or lift a pause or rate.
          finding: BACKLOG_OVERDUE
          runbook_url: docs/guides/run/troubleshooting.md#throughput-is-low

      - alert: NsqdDeepChannel
        # Dead letters are meant to wait.
        expr: >-
          sum by (job, topic, channel) (nsqd_channel_depth{topic!~".*[.](dead|_tsq_finished)"} > 100000 and nsqd_channel_drain_seconds > 3600
          unless on (job, instance, topic, channel) nsqd_channel_alert_after_seconds)
          unless on (job, topic, channel) ALERTS{alertname=~"NsqdDeadConsumer|NsqdDeliveryStalled",alertstate="firing"}
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionWithoutLeader|NsqdPartitionStalled"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $value | humanize }} messages of {{ $labels.topic }} wait in channel {{ $labels.channel }}, and will for
            more than an hour
          next: Add consumers, or raise the channel's rate if it has one.
          finding: FALLING_BEHIND
          runbook_url: docs/guides/run/troubleshooting.md#throughput-is-low

      - alert: NsqdChannelFallsBehind
        expr: >-
          sum by (job, topic, channel) (nsqd_channel_depth{topic!~".*[.](dead|_tsq_finished)"} > 1000 and delta(nsqd_channel_depth[15m]) > 0
          and min_over_time(nsqd_channel_drain_seconds[15m]) == +Inf
          unless on (job, instance, topic, channel) nsqd_channel_alert_after_seconds)
          unless on (job, topic, channel) ALERTS{alertname=~"NsqdDeadConsumer|NsqdDeliveryStalled|NsqdDeepChannel",alertstate="firing"}
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionWithoutLeader|NsqdPartitionStalled"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: channel {{ $labels.channel }} of {{ $labels.topic }} gets more than its consumers finish
          next: Add consumers, or raise the channel's rate if it has one.
          finding: FALLING_BEHIND
          runbook_url: docs/guides/run/troubleshooting.md#throughput-is-low

      - alert: NsqdOldMessages
        # A delayed or replayed message is old as soon as it waits, so the backlog must have lasted too.
        expr: >-
          max by (job, topic, channel) (nsqd_channel_oldest_message_age_seconds{topic!~".*[.](dead|_tsq_finished)"}
          unless min_over_time(nsqd_channel_depth[15m]) == 0
          unless on (job, instance, topic, channel) nsqd_channel_alert_after_seconds) > 900
          unless on (job, topic, channel) max_over_time(nsqd_channel_stalled_seconds{reason="rate"}[5m])
          unless on (job, topic, channel) ALERTS{alertname=~"NsqdDeadConsumer|NsqdDeliveryStalled|NsqdDeepChannel|NsqdChannelFallsBehind",alertstate="firing"}
          unless on (job) ALERTS{alertname=~"NsqdNoQuorum|NsqdNatsFull|NsqdPartitionWithoutLeader|NsqdPartitionStalled"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            messages of {{ $labels.topic }} have waited for {{ $value | humanizeDuration }} in channel
            {{ $labels.channel }}
          next: Add consumers, or unpause the channel.
          finding: FALLING_BEHIND
          runbook_url: docs/guides/run/troubleshooting.md#throughput-is-low

      - alert: NsqdTopicWithoutChannel
        # An ephemeral topic needs no consumer, and its backlog is bounded.
        # alert_after replaces this rule, unless one of the topic's channels lacks it.
        expr: >-
          max by (job, topic) (nsqd_topic_oldest_message_age_seconds{topic!~".*#ephemeral"}
          unless on (job, instance, topic) (nsqd_channel_alert_after_seconds unless on (job, instance, topic)
          (nsqd_channel_depth unless nsqd_channel_alert_after_seconds))) > 900
          unless on (job, topic, channel) ALERTS{alertname="NsqdDeliveryStalled"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.topic }} has no channel or is paused, so its backlog grows'
          next: Start a consumer, or unpause the topic.
          finding: NO_CONSUMER
          runbook_url: docs/guides/run/troubleshooting.md#messages-are-not-delivered
