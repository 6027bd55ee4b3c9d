// The `replication` section of nsqd's `/stats`.

import {
  address,
  boolean,
  integer,
  list,
  nullable,
  number,
  object,
  ref,
  text,
  type TypeOf,
} from '../fields.ts'
import { DIAGNOSIS } from './diagnosis.ts'

/** Readers ignore the items of a list beyond these numbers. */
const MAX_ITEMS = 100
const MAX_SERVERS = 5
const MAX_PEERS = 1_024

const stream = {
  home: text('The name of the stream, which a node of 0.9.0 has created.'),
  from: text('The HTTP address of the node that wrote the stream.'),
  bytes: integer(),
}

const origin = {
  drained: boolean('True if the node that wrote the stream has left by a complete drain.'),
}

export const ADOPTED_STREAM = object(
  {
    ...stream,
    state: text(
      '`reading` while this node restores the stream, and `served` while it moves the messages to their leaders. Only 0.9.0 reports `settled`.',
    ),
    message_count: nullable(
      integer("The stream's backlog when it was claimed; null until the stream has been read."),
    ),
    depth: nullable(integer("The stream's current backlog.")),
    read_bytes: integer('How much of the stream this node has read.'),
  },
  origin,
)

export const SILENT_STREAM = object(
  {
    ...stream,
    why: text(
      'Why this node has not claimed the stream: `quiet`, `due`, `stopped`, `no room`, `needs a newer tsq` or `damaged`.',
    ),
    due_ms: nullable(
      number(
        'The time until this node claims the stream, unless its owner returns first; null if this node cannot restore it.',
      ),
    ),
  },
  origin,
)

export const LOSS = object(
  {
    what: text('The data that NATS has lost.'),
    age_ms: integer('The time since this node noticed the loss.'),
    recovered: boolean("True if all the lost messages were still on this node's disk."),
  },
  {
    stream: text(
      'The number of the shard or the name of the replica stream, if a stranded copy of it could have the lost messages.',
    ),
    restored: boolean('True if `tsq restore` has since replaced the affected topics.'),
    catalog: boolean(
      'True if NATS lost changes to topics or schedules. `recovered` then means that a node has written those changes again.',
    ),
  },
)

export const NATS_SERVER = object(
  { name: text() },
  {
    age_ms: integer('The time since this server was last checked.'),
    version: text(),
    required_version: text(
      'Present if the server is too old: the oldest version that tsq supports.',
    ),
    synced: boolean('True if the server syncs a write to disk before it acknowledges the write.'),
    storage_limit_bytes: integer("The server's `max_file_store` limit."),
    storage_free_bytes: integer(
      "The unused part of `storage_limit_bytes`. The server's disk may have less free space.",
    ),
    refusal_if_stopped: text('Why this node would refuse publishes while the server is stopped.'),
    certificate_expires_in_ms: integer(
      "The time until the server's certificate expires. Negative once it has expired.",
    ),
  },
  {
    description:
      'The result of checking one NATS server. A field is absent if it was not checked. `synced`, the storage fields and `certificate_expires_in_ms` need `--replicate-monitor`.',
  },
)

export const NATS = object({
  servers: list(ref('NatsServer', NATS_SERVER), undefined, MAX_ITEMS),
  monitor_errors: list(
    text(),
    'The errors from NATS monitoring ports that could not be read.',
    MAX_ITEMS,
  ),
  streams: list(
    object({
      name: text(),
      available_replicas: integer(),
      unavailable_servers: list(text(), undefined, MAX_SERVERS),
    }),
    'The NATS streams of the shards, the catalog and the schedules, each with `name`, `available_replicas` (0 without a NATS leader) and `unavailable_servers`.',
    MAX_ITEMS,
  ),
  streams_age_ms: nullable(
    integer('The time since NATS listed `streams`; null if the listing failed.'),
  ),
})

export const REPLICATION = object(
  {
    home: nullable(
      text(
        'The name of the stream that 0.9.0 has left this node; null once its messages have moved.',
      ),
    ),
    state: text(
      "The state of this node's replication: `connecting`, `stating` (while `without_copy_bytes` is above 0), `open`, `no quorum` or `full`.",
    ),
    error: text("Why NATS does not acknowledge this node's writes; empty while it does."),
    term: integer(),
    synced: nullable(
      boolean('True if NATS syncs a write to disk before it acknowledges the write.'),
    ),
    bytes: integer('The size of the streams that this node writes in NATS.'),
    waiting_bytes: integer(
      'The size of what this node has written and NATS has not acknowledged yet.',
    ),
    without_copy_bytes: integer("The size of the messages that exist only on this node's disk."),
    last_ok_ms: nullable(number('The time since NATS last acknowledged a write.')),
    available_replicas: nullable(
      integer('How many of three NATS servers can acknowledge a write.'),
    ),
    unavailable_servers: list(text(), undefined, MAX_SERVERS),
    adopted: list(
      ref('AdoptedStream', ADOPTED_STREAM),
      'The streams of absent nodes that this node is restoring, or moving to the leaders of their topics.',
      MAX_ITEMS,
    ),
    silent: list(
      ref('SilentStream', SILENT_STREAM),
      'The streams of absent nodes that no node has claimed yet.',
      MAX_ITEMS,
    ),
  },
  {
    address: address('The HTTP address by which other nodes know this one.'),
    replicated_topics: text(
      'The value of `--replicated-topics`. Absent if every topic is replicated.',
    ),
    peers: list(
      object({ address: address(), home: text() }),
      'The other nodes that run or still have a stream, each with its `address`, and its `home` or else an empty text.',
      MAX_PEERS,
    ),
    absent_peers: list(
      object({ address: address(), age_ms: integer() }),
      'The nodes that have fallen silent without a drain since this process began, each with its `address` and the time since then.',
      MAX_ITEMS,
    ),
    older_peers: list(
      address(),
      'The running nodes of 0.9.0. No topic moves to its leader by itself while there is one.',
      MAX_PEERS,
    ),
    own_stream_bytes: integer('The size of the stream `home`.'),
    nats: ref('NatsStats', NATS),
    diagnosis: ref('Diagnosis', DIAGNOSIS),
    standing_down: boolean('True if this node leads no shards because it has been tombstoned.'),
    unmoved_count: integer(
      'How many topics have failed to get their leader, or to move a log to it.',
    ),
    unmoved: list(
      object({ topic: text(), reason: text(), age_ms: integer(), refusing: boolean() }),
      'Up to 20 of those topics, each with the `reason`, the time for which it has been due, and whether this node is `refusing` its publishes.',
    ),
    shards: list(
      object({ shard: integer(), term: integer() }),
      "The cluster's shards, each with its number `shard`, and the `term` in which this node serves it, or 0.",
      MAX_ITEMS,
    ),
    adoption_room_bytes: integer(
      'The size of the largest stream that this node has room to restore.',
    ),
    unfollowed_shard_bytes: list(
      integer(),
      'The size of each shard that this node leads and that a successor would have to restore, because no standby has caught up.',
      MAX_ITEMS,
    ),
    delivered_copies: list(
      object({ stream: text(), age_ms: integer() }),
      'The stranded copies that this node has delivered completely, except those of standbys. Each has its `stream` as in `losses`, and the time since then in `age_ms`.',
      MAX_ITEMS,
    ),
    shard_error: text('Why this node could not restore a shard that has no leader.'),
    losses: list(
      ref('Loss', LOSS),
      'The most recent losses of data in NATS that this node has detected.',
      MAX_ITEMS,
    ),
    unverified_copies: list(
      text(),
      "Folders on this node with a former copy of a shard that could not be compared with the shard's stream.",
      MAX_ITEMS,
    ),
    stranded_copies: list(
      text(),
      'Folders on this node with the last copy of a shard that NATS has lost.',
      MAX_ITEMS,
    ),
  },
)

export type ReplicationSnapshot = TypeOf<typeof REPLICATION>
export type AdoptedStream = TypeOf<typeof ADOPTED_STREAM>
export type SilentStream = TypeOf<typeof SILENT_STREAM>
export type NatsSnapshot = TypeOf<typeof NATS>
export type NatsServerSnapshot = TypeOf<typeof NATS_SERVER>
