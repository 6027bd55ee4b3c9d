// Topics, partitions, channels and connections in nsqd's `/stats`.

import {
  address,
  boolean,
  integer,
  list,
  name,
  nullable,
  number,
  object,
  ref,
  text,
  type TypeOf,
} from '../fields.ts'
import { level } from '../level.ts'

const IN_PLACE = { isReadInPlace: true }

export const LAG = object(
  {
    oldest_ms: nullable(integer('The age of the oldest waiting message.')),
    depth_per_second: nullable(
      number('How fast the backlog grows, in messages per second. Negative while it shrinks.'),
    ),
    drains_in_ms: nullable(
      integer(
        'The time until the backlog is empty at the current rate. Null unless it is shrinking.',
      ),
    ),
  },
  {},
  IN_PLACE,
)

const LATENCY = object(
  {
    count: integer(),
    percentiles: nullable(list(object({ quantile: number(), value: number() }))),
  },
  {},
  { description: 'Percentiles of the time from publish to FIN, as in NSQ.', ...IN_PLACE },
)

const queue = {
  depth: integer('How many messages are waiting.'),
  backend_depth: integer('How many of the waiting messages are only on disk, and not in memory.'),
  message_count: integer('How many messages have been received since nsqd started.'),
  paused: boolean(),
  e2e_processing_latency: LATENCY,
  lag: ref('Lag', LAG),
}

const protection = {
  protected_by: text(
    'Present if it cannot be deleted or emptied. It names whose setting `protected` forbids that, as `topic` or `topic/channel`.',
  ),
}
const staleDepth = {
  stale_depth: integer(
    'The part of `depth` that is the last known backlog of partitions without a leader. Only one node of the cluster counts it.',
  ),
}

export const CLIENT = object(
  {
    client_id: text(),
    hostname: text(),
    version: text('`V2`, or `HTTP` for a consumer that calls `/receive`.'),
    remote_address: text(),
    state: integer(),
    user_agent: text(),
    connect_ts: integer('When the client connected, in Unix seconds.'),
    ready_count: integer(),
    in_flight_count: integer(),
    message_count: integer(),
    finish_count: integer(),
    requeue_count: integer(),
    sample_rate: integer(),
    deflate: boolean(),
    snappy: boolean(),
    topology_zone: text(),
    topology_region: text(),
    tls: boolean(),
    tls_cipher_suite: text(),
    tls_version: text(),
    tls_negotiated_protocol: text(),
    tls_negotiated_protocol_is_mutual: boolean(),
  },
  {
    authed: boolean(),
    auth_identity: text(),
    auth_identity_url: text(),
    pub_counts: list(object({ topic: text(), count: integer() })),
  },
  { description: "A client's connection, with the same fields as in NSQ.", ...IN_PLACE },
)

export const CHANNEL = object(
  {
    channel_name: name(),
    ...queue,
    in_flight_count: integer(),
    deferred_count: integer(),
    requeue_count: integer(),
    timeout_count: integer(),
    client_count: integer(),
    clients: nullable(list(ref('ClientStats', CLIENT))),
  },
  {
    leased_count: integer(
      'How many of the messages in flight are leases, which outlast their connection.',
    ),
    ...protection,
    declared: boolean(
      'True if an application has declared the channel with `track_ids`, as `Queue` does.',
    ),
    held_count: integer(
      'How many messages are held back by an earlier message with the same key, or by `max_per_key`.',
    ),
    missing_key_count: integer(
      'How many messages lacked the key that `order_by` or `fair_by` names.',
    ),
    filter: text('The setting `filter`, if the channel has one.'),
    filtered_count: integer('How many messages the filter has skipped.'),
    expired_count: integer(),
    dead_count: integer(),
    ...staleDepth,
    zone_local_msg_count: integer(),
    region_local_msg_count: integer(),
    global_msg_count: integer(),
  },
  IN_PLACE,
)

export const PARTITION = object(
  {
    partition: integer(),
    shard: integer(),
    leader: nullable(
      address('The HTTP address of the nsqd that serves the partition; null while none does.'),
    ),
  },
  {
    retired: boolean(
      'True if the partition still has a backlog, but takes no publishes because the partition count was lowered.',
    ),
    stale: boolean('True if the partition has no leader, so its backlog cannot be read.'),
    last_known_depth: integer(
      'For a stale partition: how many messages were last known to be waiting or in flight, counted once per channel. Absent if unknown.',
    ),
    last_known_age_ms: integer('The time since `last_known_depth` was counted.'),
    stalled_ms: integer(
      "How long this node's publishes to the partition have gone unconfirmed although it has a leader. On the leader itself, how long its writes have gone unconfirmed.",
    ),
    stalled_because: text('Why the publishes or writes of `stalled_ms` are not confirmed.'),
    depth: integer(
      'How many messages are waiting in the partition, counted once per channel. Only its leader reports this.',
    ),
    oldest_ms: nullable(
      integer("The age of the partition's oldest waiting message. Only its leader reports this."),
    ),
    channels: list(
      object({
        channel_name: name(),
        depth: integer(),
        in_flight_count: integer(),
        client_count: integer(),
      }),
      "The partition's backlog and consumers in each channel. Only its leader reports this.",
    ),
    handing_over: boolean(
      'True while the leader holds deliveries back for a handover, until the running handlers have finished.',
    ),
    standby: object(
      {
        state: text("The standby's state: `following`, `reading` (the backlog) or `none`."),
        address: nullable(address('The HTTP address of the nsqd that keeps the standby copy.')),
        lag_ms: integer(
          'How long no standby has had a current copy. It is measured once a second, so up to 3 s is normal.',
        ),
      },
      { error: text('Why the shard has no standby.') },
      {
        description:
          "The standby of the partition's shard, as its leader reports it. Absent if no node has `--replicate-standby`.",
      },
    ),
  },
)

export const DELETED_EARLY = object(
  {
    until_ms: integer('When the newest of these messages was published, in Unix ms.'),
    history: boolean('True while `retain_for` covers some of them, which a replay then lacks.'),
    ids: boolean('True while `dedupe_for` covers some of them. A restart forgets their ids.'),
  },
  {},
  {
    description:
      "Finished messages that a full disk has deleted, and that the topic's settings would still keep.",
  },
)

export const RESIZE = object(
  {
    from: integer(
      'The current partition count. Setting `partitions` to this value cancels the change.',
    ),
    to: integer('The partition count after the change.'),
    paused_ms: integer('How long publishes have been refused because of the change.'),
    left_ms: integer('The time until the change is given up.'),
  },
  {},
  { description: 'A change of the partition count that is in progress.' },
)

export const FORMER_SETTINGS = object(
  {
    deleted_age_ms: integer('The time since the topic was deleted on this node.'),
    settings: list(text(), 'As `name=value` or `channel/name=value`.'),
  },
  { channels: list(text(), 'The durable channels that it had.') },
  {
    description:
      'The settings that a topic had before its deletion, and lacks since a client created it again.',
  },
)

export const TOPIC = object(
  {
    topic_name: name(),
    channels: list(ref('ChannelStats', CHANNEL)),
    ...queue,
    message_bytes: integer(),
  },
  {
    refused_count: integer('How many messages were refused because of `max_depth`.'),
    unmatched_count: integer("How many messages no channel's filter has accepted."),
    duplicate_count: integer('How many messages were removed as duplicates.'),
    missing_id_count: integer(
      'How many messages were published without the id that deduplication uses.',
    ),
    replicated: boolean(),
    ...level,
    settings_fingerprint: text(
      'A hash of the settings of the topic and its channels. Nodes with the same settings report the same value.',
    ),
    setting_hashes: list(
      text(),
      "A hash of each setting's value, as `name=hash` or `channel/name=hash`, to find the settings in which nodes differ.",
    ),
    schedule_count: integer("How many of the queue's own schedules this node has."),
    only_scheduled: boolean(
      "True if the node serves the log of a local topic's schedules, and has no other pending messages of it.",
    ),
    for_all_nodes: boolean(
      'True if the topic is local and was created for all nodes, so that a node that starts copies it.',
    ),
    unlisted: boolean(
      'True while the node has had no message of the topic, and only keeps its settings.',
    ),
    ...staleDepth,
    partitions: list(ref('PartitionStats', PARTITION)),
    resize: ref('ResizeStats', RESIZE),
    deleted_early: ref('DeletedEarlyStats', DELETED_EARLY),
    ...protection,
    former_settings: ref('FormerSettingsStats', FORMER_SETTINGS),
    restoring: boolean(
      'True while the topic refuses publishes because `tsq restore` has not finished.',
    ),
    missing_partitions: text(
      'Present if the topic should be replicated, but this node cannot find its partitions. The text says what happens to publishes.',
    ),
  },
  IN_PLACE,
)

export type LagSnapshot = TypeOf<typeof LAG>
export type LatencySnapshot = TypeOf<typeof LATENCY>
export type ClientSnapshot = TypeOf<typeof CLIENT>
export type ChannelSnapshot = TypeOf<typeof CHANNEL>
export type PartitionSnapshot = TypeOf<typeof PARTITION>
export type TopicSnapshot = TypeOf<typeof TOPIC>
