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

/** Further items are not shown. */
const MAX_ITEMS = 100
const MAX_SERVERS = 5
const MAX_PEERS = 1_024

const stream = {
  home: text('The name of the replica stream.'),
  from: text('The HTTP address of the node that wrote it.'),
  bytes: integer(),
}

export const ADOPTED_STREAM = object({
  ...stream,
  state: text('`reading`, `served` or `settled`.'),
  message_count: nullable(integer('The backlog at the adoption; null until it has been read.')),
  depth: nullable(integer('The backlog now.')),
  read_bytes: integer(),
})

export const SILENT_STREAM = object({
  ...stream,
  why: text(
    'Why this node has not adopted it: `quiet`, `due`, `stopped`, `no room`, `needs a newer tsq` or `damaged`.',
  ),
  due_ms: nullable(number('The time until it does, unless the owner returns; null if it cannot.')),
})

export const LOSS = object(
  {
    what: text(),
    age_ms: integer('The time since this node noticed it.'),
    recovered: boolean("Whether all messages were still on this node's disk."),
  },
  {
    catalog: boolean(
      'Set for lost changes to topics or schedules. `recovered` then says that a node has written them again.',
    ),
  },
)

export const NATS_SERVER = object(
  { name: text() },
  {
    age_ms: integer('The time since the other fields were read.'),
    version: text(),
    required_version: text('Set if the server is too old.'),
    synced: boolean('Whether it syncs before it acknowledges.'),
    storage_limit_bytes: integer('Its `max_file_store`.'),
    storage_free_bytes: integer('The unused part of that limit. Its disk may have less.'),
    certificate_expires_in_ms: integer('Negative once it has expired.'),
  },
  {
    description:
      'A field is absent if it was not checked. Those after the version need `--replicate-monitor`.',
  },
)

export const NATS = object({
  servers: list(ref('NatsServer', NATS_SERVER), undefined, MAX_ITEMS),
  monitor_errors: list(text(), 'Why monitoring ports could not be read.', MAX_ITEMS),
  streams: list(
    object({
      name: text(),
      available_replicas: integer(),
      unavailable_servers: list(text(), undefined, MAX_SERVERS),
    }),
    'The shards, the catalog and the schedules, each with `name`, `available_replicas` (0 without a NATS leader) and `unavailable_servers`.',
    MAX_ITEMS,
  ),
  streams_age_ms: nullable(integer('The time since NATS listed them; null if that failed.')),
})

export const REPLICATION = object(
  {
    home: nullable(text("The name of this node's replica stream.")),
    state: text('`connecting`, `stating` (the initial sync), `open`, `no quorum` or `full`.'),
    error: text('Why writes are not acknowledged; empty while they are.'),
    term: integer(),
    synced: nullable(boolean('Whether NATS syncs before it acknowledges.')),
    bytes: integer('The size of the stream.'),
    waiting_bytes: integer('Written here and not acknowledged yet.'),
    without_copy_bytes: integer("Messages that exist only on this node's disk."),
    last_ok_ms: nullable(number('The time since the last acknowledged write.')),
    available_replicas: nullable(
      integer('How many of three NATS servers can acknowledge a write.'),
    ),
    unavailable_servers: list(text(), undefined, MAX_SERVERS),
    adopted: list(ref('AdoptedStream', ADOPTED_STREAM), 'Streams of failed nodes.', MAX_ITEMS),
    silent: list(
      ref('SilentStream', SILENT_STREAM),
      'Streams without heartbeats that no node has adopted yet.',
      MAX_ITEMS,
    ),
  },
  {
    address: address('The HTTP address by which other nodes know this one.'),
    peers: list(
      object({ address: address(), home: text() }),
      "The other replica streams that may have messages, each with its `home` and its last owner's `address`.",
      MAX_PEERS,
    ),
    nats: ref('NatsStats', NATS),
    standing_down: boolean('It leads no shards because of a tombstone.'),
    shard_error: text('Why it could not restore a shard that has no leader.'),
    losses: list(ref('Loss', LOSS), 'The latest data that NATS was found to have lost.', MAX_ITEMS),
    unverified_copies: list(
      text(),
      'Folders with a former copy of a shard that could not be compared with its stream.',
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
