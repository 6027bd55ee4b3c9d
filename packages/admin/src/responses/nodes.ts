// What an nsqd says of itself, and the responses of nsqlookupd or of an nsqd that gossips.

import {
  address,
  boolean,
  integer,
  lenientList,
  list,
  name,
  names,
  object,
  ref,
  text,
  type TypeOf,
} from './fields.ts'

const identity = {
  broadcast_address: text('The host name or IP address at which clients reach the node.'),
  hostname: text(),
  tcp_port: integer(),
  http_port: integer(),
  version: text('The version of NSQ that the node is compatible with.'),
}
const topology = { topology_zone: text(), topology_region: text() }

const lone = boolean(
  'True from an nsqd that gossips and is the whole cluster: it does not replicate, has no node to join, and knows of no other. A client may then keep the address at which it has reached the node. Otherwise absent.',
)

export const INFO = object(
  {
    ...identity,
    start_time: integer('When the node started, in Unix seconds.'),
    max_heartbeat_interval: integer(
      'The longest heartbeat interval that a client may ask for, in nanoseconds.',
    ),
    max_output_buffer_size: integer(
      'The largest output buffer that a client may ask for, in bytes.',
    ),
    max_output_buffer_timeout: integer(
      'The longest output buffer timeout that a client may ask for, in nanoseconds.',
    ),
    max_deflate_level: integer(),
    ...topology,
    features: list(
      text(),
      'The extensions to NSQ that the node supports, such as `settings`, `headers`, `replay`, `dead`, `dry_run` and `keep_unread`.',
    ),
  },
  {
    gossip_address: text('The address on which the node gossips. Absent without gossip.'),
    peers: list(
      text(),
      'The HTTP addresses of the other replicated nodes. Absent without replication.',
    ),
    draining: boolean('True if the node is draining. Otherwise absent.'),
    lone,
    max_msg_size: integer('With `limits`: the size of the largest message, in bytes.'),
  },
)

export const DRAINING = object(
  {
    draining: boolean(),
    messages_left: integer('How many messages are unfinished, counted once per channel.'),
  },
  {
    left_behind: list(
      text(),
      'What stays in the data path and is lost with it, such as schedules and history, and what the drain cannot reach in NATS. Absent if there is nothing.',
    ),
  },
)

export const UNREGISTERED = object({
  found: boolean('True if an nsqlookupd had the name or the node.'),
  failed: list(
    object({ lookupd: text('Its TCP address.'), error: text() }),
    'The nsqlookupds that may still have it.',
  ),
})

export const DEPARTED = object({
  departed: lenientList(
    object({ node: address('Its HTTP address.'), age_ms: integer('The time since it left.') }),
    'Up to 100 nodes that have left and have not returned. Without `topic`, only those of the last 24 hours.',
  ),
})

const registration = {
  remote_address: text(),
  topics: lenientList(name()),
  tombstones: lenientList(
    boolean(),
    'For each item of `topics`, whether the node is tombstoned for that topic.',
  ),
}

export const NODE = object(identity, registration)

/** Readers also take a node's topology, which the documented `Node` does not promise. */
const REGISTERED_NODE = ref('Node', object(identity, { ...registration, ...topology }))

/** Anyone can register anything, so an invalid entry must not hide the others. */
const producers = lenientList(REGISTERED_NODE)

export const LOOKUP = object({ channels: names(), producers }, { lone })
export const NODES = object({ producers }, { lone })
export const TOPICS = object({ topics: names() })
export const CHANNELS = object({ channels: names() })
/** nsqlookupd's `/debug`. It also lists the connected nodes that have stopped pinging. */
export const LOOKUPD_DEBUG = object({ 'client::': producers })

export type InfoBody = TypeOf<typeof INFO>
export type RegisteredNodeBody = TypeOf<typeof REGISTERED_NODE>
