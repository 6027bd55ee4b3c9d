// The shape of nsqd's `/stats?format=json`. nsqd writes these types, every reader begins with
// `statsIn`, and the OpenAPI document has these schemas.

import type { Json } from '../../shapes.ts'
import {
  annotated,
  boolean,
  essential,
  integer,
  list,
  name,
  nullable,
  object,
  readAs,
  ref,
  text,
  type TypeOf,
} from '../fields.ts'
import { scoped } from '../scope.ts'
import { DIAGNOSIS } from './diagnosis.ts'
import { DENIALS, FLOW, REFUSED_CONNECTIONS } from './flow.ts'
import { LOGGED } from './logged.ts'
import {
  CHANNEL,
  CLIENT,
  DELETED_EARLY,
  FORMER_SETTINGS,
  LAG,
  PARTITION,
  RESIZE,
  TOPIC,
} from './queues.ts'
import {
  ADOPTED_STREAM,
  LOSS,
  NATS,
  NATS_SERVER,
  REPLICATION,
  SILENT_STREAM,
} from './replication.ts'

export {
  isSound,
  LINK_RESULTS,
  MAX_TESTED,
  serverName,
  SLOW_DISK_MS,
  SLOW_LINK_MS,
  STUCK_DISK_MS,
  UNNAMED_SERVER,
} from './diagnosis.ts'
export type { CatchUp, Diagnosis, LinkOutcome, Members, NodeLink, ServerLink } from './diagnosis.ts'
export type {
  ConnectionRefusalReason,
  DenialCode,
  DenialsSnapshot,
  DiscardReason,
  DropCause,
  DiscardSnapshot,
  FlowSnapshot,
  HandoverCause,
  RefusalReason,
  RefusalSnapshot,
  RefusedConnections,
  RiskReason,
  RiskSnapshot,
  StallReason,
  StallSnapshot,
  TimedPauseSnapshot,
  UnmatchedPointer,
} from './flow.ts'
export { savedLinesIn } from './logged.ts'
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

/** Readers ignore the items of a list beyond this number. */
const MAX_ITEMS = 100

const ABSENT_NODE = object({
  node: text('The HTTP address of the absent member.'),
  state: text("The member's state: `suspect` or `dead`."),
  incarnation: integer(),
})

const GOSSIP = object({
  incarnation: integer(
    'A counter that increases when this node updates its metadata or refutes a suspicion.',
  ),
  member_count: integer('How many members are alive, including this node.'),
  absent: list(
    ABSENT_NODE,
    'The members that are suspected or have recently failed, each with its `node`, `state` and `incarnation`.',
    MAX_ITEMS,
  ),
})

const NODE = object(
  {
    memory_bytes: integer('The resident memory of the process.'),
    disk_bytes: integer("The size of all topics' logs on this node."),
    disk_free_bytes: nullable(integer("The free space on the data path's file system.")),
    disk_size_bytes: nullable(integer("The size of the data path's file system.")),
    tsq_version: text('The release of tsq.'),
    largest_topics: list(
      object({ topic: name(), bytes: integer(), kept_bytes: integer(), kept_by: text() }),
      'Up to ten topics, each with the `bytes` of its logs. `kept_bytes` estimates the part that every channel has finished, and that the setting `kept_by` keeps.',
      MAX_ITEMS,
    ),
    disk_reserve_bytes: integer('The free space below which publishes are refused.'),
    disk_full: boolean('True if publishes are refused for lack of disk space.'),
    time_ms: integer("The node's wall clock, in Unix milliseconds."),
    up_ms: integer('The time since the node started, on a monotonic clock.'),
    ack_after: text(
      'The flag `--ack-after`, which applies to topics that ask for no level of durability.',
    ),
  },
  {
    nsq_file_bytes: integer("The size of NSQ's queue files in the data path, if any are left."),
    deleted_channels: list(
      text(),
      'The last 100 durable channels that were deleted since the start, as `topic/channel`.',
    ),
    foreign_channels: list(
      text(),
      'The channels that `--host-channel` gives only to other hosts, as `topic/channel`.',
    ),
    deleted_topics: list(
      text(),
      'With `--auto-create-topics=false`: the topics that were created for all nodes, and deleted on this one.',
    ),
    disk_error_code: text(
      "The system's error code, such as `EROFS`, while the disk is not writable.",
    ),
    disk_free_inodes: integer('How many more files the file system can hold, if it has a limit.'),
    disk_age_ms: integer('The time since `disk_free_bytes` was measured.'),
    disk_full_in_ms: integer(
      'The time until the disk is full, if it has been filling over the last ten minutes.',
    ),
    auth_unavailable: boolean(
      'True if the latest authorization query was within the last minute and no auth server could answer it. Otherwise absent.',
    ),
    log_lost_line_count: integer('Log lines that could not be written since the start, if any.'),
    log_error: text('Why the log cannot be written. Present while that lasts.'),
    denied_clients: DENIALS,
    refused_connections: REFUSED_CONNECTIONS,
    logged: LOGGED,
    certificates: list(
      object({ flag: text(), expires_in_ms: integer() }),
      'The certificates in use, each with its `flag` and `expires_in_ms`, which is negative once it has expired.',
      MAX_ITEMS,
    ),
    lost_message_count: integer(
      'How many messages could not be read from disk since the node started.',
    ),
    unreadable_segments: list(
      object({ file: text(), error: text() }),
      'Up to ten segments that channels are waiting for, each with its `file` and the `error` of its last read.',
      MAX_ITEMS,
    ),
    unsaved_files: list(
      object({ topic: text(), what: text(), error: text(), code: text() }),
      'Up to ten checkpoints and other files whose last write failed, each with its `topic`, `what` it is, the `error` and its `code`.',
      MAX_ITEMS,
    ),
    disk_read_only: boolean('True if the volume of the data path has become read-only.'),
    truncated_segments: list(
      text(),
      'Up to ten segments that another program has truncated or removed while nsqd was running.',
      MAX_ITEMS,
    ),
    unfinished_restore: text(
      'The folder that an interrupted `tsq restore` has left in the data path. Its topics are not served.',
    ),
    disk_stalled_ms: integer(
      'For how long the oldest read or sync in progress has had no answer. Present from one second on.',
    ),
    auto_create_topics: boolean('False if the node runs with `--auto-create-topics=false`.'),
    draining: boolean(
      'True if the node is draining: it refuses publishes and delivers its backlog.',
    ),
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
  { description: 'Heap statistics, under the field names that NSQ uses.' },
)

const FAILING_SCHEDULE = object(
  { name: name(), topic: name(), error: text() },
  { of_queue: boolean() },
)

const STATS = object(
  {
    version: text(),
    health: text("The node's health: `OK`, or `NOK - ` followed by the cause."),
    start_time: integer('When the node started, in Unix seconds.'),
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
      'The topics that have refused, stalled or discarded messages, or a JSON pointer that matches no message.',
    ),
    reconnected_lookupds: integer(
      'How many nsqlookupds the node has reached again within the last 17 s. Each may have restarted, and may not list all nodes yet. Absent if there is none.',
    ),
    failing_schedules: list(
      FAILING_SCHEDULE,
      'Up to 100 schedules that cannot publish, each with `name`, `topic` and `error`. An entry with `of_queue` stands for the schedules that a queue stores, and has the name of the queue.',
      MAX_ITEMS,
    ),
    ...scoped,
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
  return readAs(STATS, json)
}

const COUNTERS = object({ topics: list(object({ message_count: essential(integer()) })) })

/**
 * Reads `/stats` for a caller that computes rates. It refuses a topic without `message_count`,
 * which would be read as 0 and make the next sample look like a burst.
 */
export function countersIn(json: Json): StatsSnapshot {
  readAs(COUNTERS, json)
  return statsIn(json)
}

export const STATS_SHAPES = {
  Stats: STATS,
  TopicStats: TOPIC,
  PartitionStats: PARTITION,
  ResizeStats: RESIZE,
  DeletedEarlyStats: DELETED_EARLY,
  FormerSettingsStats: FORMER_SETTINGS,
  ChannelStats: CHANNEL,
  ClientStats: CLIENT,
  FlowStats: FLOW,
  Lag: LAG,
  NodeStats: NODE,
  ReplicationStats: annotated(REPLICATION, {
    description: 'The state of replication. A node reports it only with `--replicate-to`.',
  }),
  AdoptedStream: ADOPTED_STREAM,
  SilentStream: SILENT_STREAM,
  NatsStats: NATS,
  NatsServer: NATS_SERVER,
  Loss: LOSS,
  Diagnosis: DIAGNOSIS,
  GossipStats: annotated(GOSSIP, {
    description:
      "The node's view of the gossip cluster. A node reports it only with `--gossip-address`.",
  }),
}
