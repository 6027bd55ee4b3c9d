// The shape of nsqd's `/stats?format=json`. nsqd writes these types, every reader begins with `statsIn`, and the OpenAPI document has
// these schemas.

import type { Json } from '../../shapes.ts'
import {
  boolean,
  integer,
  list,
  name,
  nullable,
  object,
  ref,
  text,
  type TypeOf,
} from '../fields.ts'
import { DENIALS, FLOW } from './flow.ts'
import { CHANNEL, CLIENT, LAG, PARTITION, RESIZE, TOPIC } from './queues.ts'
import {
  ADOPTED_STREAM,
  LOSS,
  NATS,
  NATS_SERVER,
  REPLICATION,
  SILENT_STREAM,
} from './replication.ts'

export type {
  DenialsSnapshot,
  DiscardReason,
  DiscardSnapshot,
  FlowSnapshot,
  RefusalReason,
  RefusalSnapshot,
  RiskReason,
  RiskSnapshot,
  StallReason,
  StallSnapshot,
  UnmatchedPointer,
} from './flow.ts'
export type {
  ChannelSnapshot,
  ClientSnapshot,
  LagSnapshot,
  LatencySnapshot,
  PartitionSnapshot,
  TopicSnapshot,
} from './queues.ts'
export type {
  AdoptedStream,
  NatsServerSnapshot,
  NatsSnapshot,
  ReplicationSnapshot,
  SilentStream,
} from './replication.ts'

/** Further items are not shown. */
const MAX_ITEMS = 100

const ABSENT_NODE = object({
  node: text('Its HTTP address.'),
  state: text('`suspect` or `dead`.'),
  incarnation: integer(),
})

const GOSSIP = object({
  incarnation: integer('Increases when this node updates its metadata or refutes a suspicion.'),
  member_count: integer('Live members, including this node.'),
  absent: list(ABSENT_NODE, 'Suspected and recently failed members.', MAX_ITEMS),
})

const NODE = object(
  {
    memory_bytes: integer(),
    disk_bytes: integer('The size of all logs.'),
    disk_free_bytes: nullable(integer("Free space on the data path's file system.")),
    disk_size_bytes: nullable(integer()),
  },
  {
    disk_reserve_bytes: integer('The free space below which publishes are refused.'),
    disk_full: boolean('Whether publishes are refused for lack of disk space.'),
    disk_age_ms: integer('The time since the free space was read.'),
    disk_full_in_ms: integer(
      'The time until the disk is full, if it has been filling over the last ten minutes.',
    ),
    auth_unavailable: boolean(
      'Present if no auth server could decide the last query, within the last minute.',
    ),
    denied_clients: DENIALS,
    certificates: list(
      object({ flag: text(), expires_in_ms: integer() }),
      'The certificates in use, each with its `flag` and `expires_in_ms`, which is negative once it has expired.',
      MAX_ITEMS,
    ),
    time_ms: integer("The node's wall clock, in Unix milliseconds."),
    up_ms: integer('The time since its start, on a monotonic clock.'),
    lost_message_count: integer('Messages that could not be read from disk since then.'),
    draining: boolean(),
  },
)

const MEMORY = object(
  {
    heap_objects: integer(),
    heap_idle_bytes: integer(),
    heap_in_use_bytes: integer(),
    heap_released_bytes: integer(),
    gc_pause_usec_100: integer(),
    gc_pause_usec_99: integer(),
    gc_pause_usec_95: integer(),
    next_gc_bytes: integer(),
    gc_total_runs: integer(),
  },
  {},
  { description: "Heap statistics under NSQ's names." },
)

const FAILING_SCHEDULE = object({ name: name(), topic: name(), error: text() })

const STATS = object(
  {
    version: text(),
    health: text('`OK`, or `NOK - ` and the cause.'),
    start_time: integer('Unix seconds.'),
    topics: nullable(list(ref('TopicStats', TOPIC))),
    producers: nullable(list(ref('ClientStats', CLIENT))),
  },
  {
    memory: MEMORY,
    node: ref('NodeStats', NODE),
    replication: ref('ReplicationStats', REPLICATION),
    gossip: ref('GossipStats', GOSSIP),
    flow: list(
      ref('FlowStats', FLOW),
      'The topics with refused, stalled or discarded messages, or an unmatched pointer.',
    ),
    failing_schedules: list(
      FAILING_SCHEDULE,
      'Up to 100 schedules that cannot publish, each with `name`, `topic` and `error`.',
      MAX_ITEMS,
    ),
  },
)

export type StatsSnapshot = TypeOf<typeof STATS>
export type NodeSnapshot = TypeOf<typeof NODE>
export type MemorySnapshot = TypeOf<typeof MEMORY>
export type GossipView = TypeOf<typeof GOSSIP>
export type AbsentNode = TypeOf<typeof ABSENT_NODE>
export type FailingSchedule = TypeOf<typeof FAILING_SCHEDULE>

/** Checks a response, and fills in what is absent. It may change `json`. @throws {ShapeError} */
export function statsIn(json: Json): StatsSnapshot {
  return STATS.read(json, 'the response')
}

export const STATS_SCHEMAS = {
  Stats: STATS.schema,
  TopicStats: TOPIC.schema,
  PartitionStats: PARTITION.schema,
  ResizeStats: RESIZE.schema,
  ChannelStats: CHANNEL.schema,
  ClientStats: CLIENT.schema,
  FlowStats: FLOW.schema,
  Lag: LAG.schema,
  NodeStats: NODE.schema,
  ReplicationStats: { ...REPLICATION.schema, description: 'With `--replicate-to`.' },
  AdoptedStream: ADOPTED_STREAM.schema,
  SilentStream: SILENT_STREAM.schema,
  NatsStats: NATS.schema,
  NatsServer: NATS_SERVER.schema,
  Loss: LOSS.schema,
  GossipStats: { ...GOSSIP.schema, description: 'With `--gossip-address`.' },
}
