// Compares NATS's members with the servers that run.

import type { Members } from '../responses/stats/index.ts'
import { finding, type Finding, listed } from './finding.ts'
import type { NodeReport } from './report.ts'

type Nodes = readonly Pick<NodeReport, 'replication'>[]

/** Each stream is on this many servers. With no more members, an absent one shows as a missing replica. */
const REPLICAS = 3

/** The leader's view, or else the gloomiest. Undefined if no node monitors a server. */
function membersOf(nodes: Nodes): Members | undefined {
  return nodes
    .flatMap(({ replication }) => replication?.diagnosis?.members ?? [])
    .toSorted(
      (a, b) => Number(b.from_leader) - Number(a.from_leader) || b.absent.length - a.absent.length,
    )[0]
}

function majorityOf({ count }: Members): number {
  return Math.floor(count / 2) + 1
}

/** Why NATS would have no majority without one more server, or why nobody can tell; undefined if it would have one. */
export function majorityProblemOf(nodes: Nodes): string | undefined {
  const members = membersOf(nodes)
  if (members === undefined)
    return "no node can report NATS's members (name its servers in --replicate-monitor)"
  // A follower does not hear from the other followers.
  if (members.count > REPLICAS && !members.from_leader)
    return `no node can ask the leader of NATS's ${members.count} members which of them run (name all servers in --replicate-monitor)`
  if (members.absent.length === 0) return undefined
  const { count, absent } = members
  if (count - absent.length > majorityOf(members)) return undefined
  return `NATS needs ${majorityOf(members)} of its ${count} members, and lacks ${listed(absent)}`
}

export function memberFindings(nodes: Nodes): Finding[] {
  const members = membersOf(nodes)
  if (members === undefined || members.count <= REPLICAS || members.absent.length === 0) return []
  const { count, absent } = members
  const running = count - absent.length
  const isCritical = running <= majorityOf(members)
  const cause = `NATS counts ${count} members and needs ${majorityOf(members)} of them, but only ${running} run: it lacks ${listed(absent)}.${isCritical ? ' Without that majority, a restarted nsqd cannot open its replicated topics.' : ''}`
  const isRemovable = running >= Math.max(REPLICAS, majorityOf(members))
  return [
    finding('NATS_MEMBER_ABSENT', {
      level: isCritical ? 'warning' : 'notice',
      cause,
      ...(isRemovable ? { advice: 'forget', member: absent[0]! } : { advice: 'start' }),
    }),
  ]
}

export interface SharedName {
  readonly name: string
  /** As one node knows them. */
  readonly addresses: readonly string[]
}

/** One server may have several addresses, so only the ids of the running processes tell two servers apart. */
export function sharedNamesOf(nodes: Nodes): SharedName[] {
  const shared = nodes.flatMap(({ replication }) => {
    const reached = (replication?.diagnosis?.servers ?? []).filter(
      ({ name, id }) => name !== undefined && id !== undefined,
    )
    return [...Map.groupBy(reached, ({ name }) => name!)]
      .filter(([, links]) => new Set(links.map(({ id }) => id)).size > 1)
      .map(([name, links]) => ({ name, addresses: links.map(({ address }) => address) }))
  })
  return [...new Map(shared.map((one) => [one.name, one])).values()]
}

export function sharedNameFindings(nodes: Nodes): Finding[] {
  const absent = new Set([
    ...(membersOf(nodes)?.absent ?? []),
    ...nodes.flatMap(({ replication }) => replication?.unavailable_servers ?? []),
  ])
  return sharedNamesOf(nodes).map(({ name, addresses }) => {
    const missing = [...absent].filter((one) => one !== name).toSorted()
    const lack = missing.length === 0 ? '' : ` No server has the name ${listed(missing)}.`
    return finding('NATS_NAME_SHARED', {
      cause: `The NATS servers at ${listed(addresses)} have the same name, ${name}, so the others accept only one of them.${lack}`,
      advice: 'rename',
    })
  })
}
