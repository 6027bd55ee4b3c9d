// What a replicated node finds when it tests its connections and disks.

import { address, boolean, choice, integer, list, object, text, type TypeOf } from '../fields.ts'

/** From this round trip on, a link counts as slow. Clusters that span a continent stay below it. */
export const SLOW_LINK_MS = 250
/** From this time for one synced write on, a disk counts as slow. */
export const SLOW_DISK_MS = 500
/** A node waits this long for such a write. */
export const STUCK_DISK_MS = 1_500
/** A node tests at most this many NATS servers, and other nodes. */
export const MAX_TESTED = { servers: 9, nodes: 50 }

export const LINK_RESULTS = [
  'ok',
  'only small',
  'silent',
  'rejected',
  'refused',
  'unreachable',
  'unresolved',
] as const

const outcome = {
  result: choice(
    LINK_RESULTS,
    '`only small` if large messages did not pass, `silent` if the connection opened and got no answer, `rejected` for a TLS or login error, `refused` if nothing listens, `unreachable` if no connection opened, and `unresolved` if the lookup of the name failed or took over a second.',
  ),
}
const details = { ms: integer('The round trip.'), error: text() }
const ip = text('What the name resolved to.')

const SERVER_LINK = object(
  { address: address(), ...outcome },
  {
    name: text("The server's name, if it answered."),
    id: text('What tells the running server from another one with the same name.'),
    ip,
    ...details,
  },
)
const ROUTE_LINK = object({ from: address(), to: address(), ...outcome }, details)
const NODE_LINK = object(
  { node: address("The node's HTTP address."), address: address(), ...outcome },
  { ip, ...details },
)
const REPLICA = object({ name: text(), ms: integer() })
const PROBATION = object({
  kind: choice(['nsqd', 'nats'], 'Whether it is a node or a NATS server.'),
  name: text("The node's HTTP address, or the server's name."),
  failures: integer('How many times it has failed lately.'),
  healthy_ms: integer('The time since its last failure.'),
  left_ms: integer('For how much longer it must stay healthy.'),
})
const CATCH_UP = object(
  { behind: list(text(), undefined, MAX_TESTED.servers) },
  { error: text() },
  {
    description:
      'Whether NATS has three current replicas of every stream of the cluster. `behind` names the servers that are down or still copying, and `error` gives any other reason to doubt it.',
  },
)

const MEMBERS = object(
  {
    count: integer('How many servers NATS counts for its majority.'),
    absent: list(
      text(),
      'Those that do not run, by name, or by peer ID if NATS no longer knows the name.',
      MAX_TESTED.nodes,
    ),
    from_leader: boolean('Whether their leader has said so. The others learn of a loss only late.'),
  },
  {},
  { description: "NATS's members, as a monitored server reports them." },
)

export const DIAGNOSIS = object(
  {
    age_ms: integer('The time since the tests ended.'),
    servers: list(
      SERVER_LINK,
      "This node's link to each NATS server, with its `address`, `name`, `result`, round trip in `ms` and `error`.",
      MAX_TESTED.servers,
    ),
    routes: list(
      ROUTE_LINK,
      'The link between each two of those servers that work, with `from`, `to`, `result` and `ms`.',
      MAX_TESTED.servers ** 2,
    ),
    nodes: list(
      NODE_LINK,
      "This node's link to each port of the other nodes, with `node`, `address`, `result`, `ms` and `error`.",
      2 * MAX_TESTED.nodes,
    ),
    replicas: list(
      REPLICA,
      'The servers of a shard that this node leads, each with its `name` and how many `ms` it took at least to store a write. Empty if NATS did not tell.',
      MAX_TESTED.servers,
    ),
  },
  {
    took_ms: integer('How long the tests took. A result can be this much older than `age_ms`.'),
    catch_up: CATCH_UP,
    members: MEMBERS,
    disk_ms: integer('How long three synced writes to the data path took at least.'),
    probations: list(
      PROBATION,
      'The nodes and NATS servers that it has seen fail and does not trust again yet, with `kind`, `name`, `failures`, `healthy_ms` and `left_ms`.',
      MAX_TESTED.nodes,
    ),
    slow_nodes: list(
      address(),
      'The HTTP addresses of the nodes that have been answering its pings late.',
      MAX_TESTED.nodes,
    ),
  },
  {
    description:
      'The results of `/diagnosis`. `/stats` has them while the node is cut off, finds another slow, or lacks a quorum or a replica, from some seconds after the first request on.',
  },
)

export type Diagnosis = TypeOf<typeof DIAGNOSIS>
export type CatchUp = TypeOf<typeof CATCH_UP>
export type Members = TypeOf<typeof MEMBERS>
export type ServerLink = TypeOf<typeof SERVER_LINK>
export type RouteLink = TypeOf<typeof ROUTE_LINK>
export type NodeLink = TypeOf<typeof NODE_LINK>
export type LinkOutcome = Omit<RouteLink, 'from' | 'to'>

/** Whether a link passes everything, and quickly. */
export function isSound({ result, ms = 0 }: LinkOutcome): boolean {
  return result === 'ok' && ms < SLOW_LINK_MS
}

/** Starts the name of a server that NATS knows only by its id. NATS allows no spaces in a real name. */
export const UNNAMED_SERVER = 'the server with peer ID '

/** Replaces NATS's placeholder for a server that has been down since the others started. */
export function serverName(reported: string): string {
  return reported.replace(
    /^Server name unknown at this time \(peerID: (.*)\)$/,
    `${UNNAMED_SERVER}$1`,
  )
}
