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

const IN_PLACE = { isReadInPlace: true }

export const LAG = object(
  {
    oldest_ms: nullable(integer('Age of the oldest waiting message.')),
    depth_per_second: nullable(number('Rate of change of the backlog.')),
    drains_in_ms: nullable(integer('Null unless the backlog is shrinking.')),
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
  depth: integer('Waiting messages.'),
  backend_depth: integer('Those of them that are on disk only.'),
  message_count: integer('Messages received since nsqd started.'),
  paused: boolean(),
  e2e_processing_latency: LATENCY,
  lag: ref('Lag', LAG),
}

const staleDepth = {
  stale_depth: integer(
    'The part of `depth` that is the last known backlog of partitions without a leader. One node counts it.',
  ),
}

export const CLIENT = object(
  {
    client_id: text(),
    hostname: text(),
    version: text(),
    remote_address: text(),
    state: integer(),
    user_agent: text(),
    connect_ts: integer('Unix seconds.'),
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
  { description: 'A connection, as in NSQ.', ...IN_PLACE },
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
    held_count: integer('Waiting for an earlier message with the same key, or for `max_per_key`.'),
    missing_key_count: integer('Messages without the key of `order_by` or `fair_by`.'),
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
    leader: nullable(address('The HTTP address of the nsqd that serves it.')),
  },
  {
    retired: boolean('It takes no publishes since the count was lowered, but has a backlog.'),
    stale: boolean('It has no leader, so its backlog cannot be read.'),
    last_known_depth: integer(
      'While stale: the messages that were waiting or in flight, counted once per channel. Absent if unknown.',
    ),
    last_known_age_ms: integer('The age of that count.'),
    stalled_ms: integer(
      "It has a leader, but for this long this node's publishes, or as the leader its writes, have not been confirmed.",
    ),
    stalled_because: text(),
    depth: integer(
      'Waiting messages, counted once per channel. Only the leader reports this and the following.',
    ),
    oldest_ms: nullable(integer('The age of the oldest of them.')),
    channels: list(
      object({
        channel_name: name(),
        depth: integer(),
        in_flight_count: integer(),
        client_count: integer(),
      }),
    ),
    handing_over: boolean('Deliveries are held back until the running handlers have finished.'),
    standby: object(
      {
        state: text('`following`, `reading` (the backlog) or `none`.'),
        address: nullable(address('The HTTP address of the nsqd that keeps the copy.')),
        lag_ms: integer(
          'For how long no standby has had a current copy. It is measured once a second, so up to 3 s is normal.',
        ),
      },
      { error: text('Why there is none.') },
      { description: 'The standby of its shard. Absent if no node has `--replicate-standby`.' },
    ),
  },
)

export const RESIZE = object(
  {
    from: integer('The current partition count. Setting it cancels the change.'),
    to: integer(),
    paused_ms: integer('For how long publishes have been refused.'),
    left_ms: integer('The time until the change is given up.'),
  },
  {},
  { description: 'A change of the partition count that is in progress.' },
)

export const TOPIC = object(
  {
    topic_name: name(),
    channels: list(ref('ChannelStats', CHANNEL)),
    ...queue,
    message_bytes: integer(),
  },
  {
    refused_count: integer('Refused because of `max_depth`.'),
    duplicate_count: integer('Removed by deduplication.'),
    missing_id_count: integer('Published without the id that deduplication uses.'),
    replicated: boolean(),
    settings_fingerprint: text(
      'Equal on nodes with the same settings for the topic and its channels.',
    ),
    setting_hashes: list(
      text(),
      'The same for each setting, as `name=hash` or `channel/name=hash`.',
    ),
    unlisted: boolean('Set while the node only keeps the settings for its first message.'),
    ...staleDepth,
    partitions: list(ref('PartitionStats', PARTITION)),
    resize: ref('ResizeStats', RESIZE),
    restoring: boolean(
      'Set while the topic refuses publishes because `tsq restore` has not finished.',
    ),
    missing_partitions: text('Set if the topic should be partitioned, and is not on this node.'),
  },
  IN_PLACE,
)

export type LagSnapshot = TypeOf<typeof LAG>
export type LatencySnapshot = TypeOf<typeof LATENCY>
export type ClientSnapshot = TypeOf<typeof CLIENT>
export type ChannelSnapshot = TypeOf<typeof CHANNEL>
export type PartitionSnapshot = TypeOf<typeof PARTITION>
export type TopicSnapshot = TypeOf<typeof TOPIC>
