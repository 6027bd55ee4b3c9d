// Compares the nodes' reports of topics and schedules.

import type { PartitionSummary } from '../api/types.ts'
import { mergePartitions, partitionSummaries } from '../stats/partitions.ts'
import {
  finding,
  type Finding,
  limited,
  listed,
  topicLink,
  topicsText,
  waitText,
} from './finding.ts'
import { Expectations } from './flow/expectations.ts'
import { recreatedFinding } from './recreated.ts'
import type { NodeReport, TopicReport } from './report.ts'
import { isCutOff } from './witnesses.ts'

/** Nodes learn of a new leader within moments. */
const LEADER_UNSEEN_MS = 5_000
/** A new leader needs a few seconds to find a standby. */
export const STANDBY_LAG_MS = 10_000

/** Empty unless the topic has a leader, or has had one. */
export function partitionsOf(nodes: readonly NodeReport[], topic: string): PartitionSummary[] {
  // Of equal reports the last one counts, and a node without a quorum may not know that it has been deposed.
  const ordered = nodes.toSorted((a, b) => Number(lacksQuorum(b)) - Number(lacksQuorum(a)))
  return mergePartitions(
    ordered.flatMap(({ topics }) => partitionSummaries(topics.get(topic) ?? {})),
  )
}

function lacksQuorum({ replication }: NodeReport): boolean {
  return replication?.state === 'no quorum'
}

export function topicFindings(nodes: readonly NodeReport[]): Finding[] {
  const reports = nodes.flatMap(({ topics }) => [...topics.values()])
  const namesWith = (field: keyof TopicReport): string[] => [
    ...new Set(reports.filter((one) => one[field] !== undefined).map((one) => one.topic_name)),
  ]
  const expectations = new Expectations(nodes)
  const partitioned = namesWith('partitions')
  // Each of these stalls every partition, and is reported once.
  const isNatsDown = nodes.every(
    ({ replication }) => replication?.state === 'no quorum' || replication?.state === 'full',
  )
  const restoring = namesWith('restoring')
  const layouts = partitioned.map((topic) => [topic, partitionsOf(nodes, topic)] as const)
  const running = isNatsDown ? [] : layouts.filter(([topic]) => !restoring.includes(topic))
  return [
    leaderlessFindings(new Map(layouts.filter(([, all]) => isUndivided(all)))),
    layouts
      .filter(([, all]) => !isUndivided(all))
      .flatMap(([topic, all]) => partitionFindings(topic, all, expectations)),
    stallFindings(nodes, new Map(running)),
    nodes.flatMap(handoverFindings),
    standbyFindings(nodes),
    resizeFindings(reports),
    restoring.map(restoreFinding),
    namesWith('missing_partitions').map((topic) => missingFinding(nodes, topic)),
    namesWith('durability_gap').flatMap((topic) => gapFindings(nodes, topic)),
    namesWith('former_settings').map((topic) => recreatedFinding(nodes, topic)),
    namesWith('deleted_early').map((topic) => deletedEarlyFinding(nodes, topic)),
  ].flatMap((findings) => limited(findings))
}

/** Whether a topic has one partition. Retired ones only hold its earlier logs. */
export function isUndivided(
  partitions: readonly { readonly retired?: boolean | undefined }[],
): boolean {
  return partitions.filter(({ retired }) => retired !== true).length === 1
}

function linkTo(topics: readonly string[]): string {
  return new Set(topics).size === 1 ? topicLink(topics[0]!) : '/topics'
}

/** One finding for all topics with one partition, since a node that fails may have led hundreds. */
function leaderlessFindings(undivided: ReadonlyMap<string, PartitionSummary[]>): Finding[] {
  const lacking = [...undivided].flatMap(([topic, all]) =>
    all.filter(({ leader }) => leader === null).map((summary) => ({ topic, summary })),
  )
  return Array.from(
    Map.groupBy(lacking, ({ summary }) => summary.retired === true),
    ([isRetired, some]) => {
      const topics = some.map(({ topic }) => topic)
      const stale = staleText(some.map(({ summary }) => summary))
      const cause = isRetired
        ? `there is no leader for some earlier messages of ${topicsText(topics)}, which are not delivered${stale}`
        : `there is no leader for ${topicsText(topics)}: no publishes are taken, and nothing is delivered${stale}`
      return finding('NO_LEADER', { cause, advice: 'wait', link: linkTo(topics) })
    },
  )
}

/** Names the partitions without a leader, and those whose backlog no consumer can reach while others have consumers. */
export function partitionFindings(
  topic: string,
  all: readonly PartitionSummary[],
  expectations?: Expectations,
): Finding[] {
  const link = topicLink(topic)
  const leaderless = (cause: string): Finding =>
    finding('NO_LEADER', {
      cause,
      advice: 'wait',
      link,
    })
  const consumed = new Set(
    all.flatMap(({ channels }) =>
      channels.filter((one) => one.consumers > 0).map((one) => one.name),
    ),
  )
  if (all.length > 1 && all.every(({ leader }) => leader === null)) {
    return [leaderless(`no partition of ${topic} has a leader: ${withoutLeader(all)}`)]
  }
  return all.flatMap((summary) => {
    const { partition, leader, channels } = summary
    const name = `partition ${partition} of ${topic}`
    if (leader === null) return [leaderless(`${name} has no leader: ${withoutLeader([summary])}`)]
    return channels
      .filter((one) => one.depth > 0 && one.consumers === 0 && consumed.has(one.name))
      .filter((one) => expectations?.mayWait(topic, one.name) !== true)
      .map((one): Finding =>
        finding('LEADER_WITHOUT_CONSUMER', {
          cause: `${name} has a backlog for channel ${one.name}, but its leader ${leader} has no consumer`,
          advice: 'connect',
          link,
        }),
      )
  })
}

function withoutLeader(partitions: readonly PartitionSummary[]): string {
  return `it takes no publishes and delivers nothing${staleText(partitions)}`
}

function staleText(partitions: readonly PartitionSummary[]): string {
  const known = partitions.flatMap(({ lastKnown }) => lastKnown?.depth ?? [])
  if (known.length === 0) return ''
  const total = known.reduce((sum, depth) => sum + depth)
  return `; depths include the last known backlog of ${total}, which is stale`
}

/** Partitions that have a leader, and yet do not work for some node. A fault in one direction of a connection looks like this. */
function stallFindings(
  nodes: readonly NodeReport[],
  layouts: ReadonlyMap<string, PartitionSummary[]>,
): Finding[] {
  // NO_QUORUM says it once for all the partitions of such a node.
  const stalls = nodes
    .filter((node) => !lacksQuorum(node))
    .flatMap(({ address, topics, upMs }) =>
      [...layouts].flatMap(([topic, all]) =>
        (topics.get(topic)?.partitions ?? []).flatMap((one) => {
          const leader = all.find(({ partition }) => partition === one.partition)?.leader
          const unseenMs = one.leader === null ? (one.last_known_age_ms ?? upMs) : 0
          const ms = one.stalled_ms ?? (unseenMs > LEADER_UNSEEN_MS ? unseenMs : undefined)
          if (!leader || ms === undefined) return []
          const reason = one.stalled_because ?? `it does not hear from the leader ${leader}`
          const name = isUndivided(all) ? undefined : `partition ${one.partition} of ${topic}`
          return [{ address, topic, name, leader, ms, reason }]
        }),
      ),
    )
  const groups = Map.groupBy(stalls, (one) =>
    [one.address, one.leader, one.name, one.reason].join(),
  )
  return Array.from(groups.values(), (some) => {
    const { address, leader, reason } = some[0]!
    const topics = some.map(({ topic }) => topic)
    const name = some[0]!.name ?? topicsText(topics)
    const verb = new Set(topics).size === 1 ? 'has' : 'have'
    return finding('PARTITION_STALLED', {
      cause: `${name} ${verb} been stalled on ${address} for ${waitText(Math.max(...some.map(({ ms }) => ms)))}: ${reason}`,
      advice: isLeaderAtFault(nodes, address, leader) ? 'leader' : 'either',
      node: address,
      leader,
      link: linkTo(topics),
    })
  })
}

/** The leader is to blame only by its own account. */
function isLeaderAtFault(nodes: readonly NodeReport[], address: string, leader: string): boolean {
  return address === leader || nodes.some((node) => node.address === leader && lacksQuorum(node))
}

/** One for each node. */
function handoverFindings({ address, topics }: NodeReport): Finding[] {
  const moving = [...topics.values()].flatMap(({ topic_name: topic, partitions = [] }) => {
    const numbers = partitions.filter((one) => one.handing_over).map((one) => `${one.partition}`)
    if (numbers.length === 0) return []
    const part = isUndivided(partitions) ? 'topic' : `partition ${listed(numbers)} of`
    return [{ topic, name: `${part} ${topic}` }]
  })
  if (moving.length === 0) return []
  return [
    finding('HANDOVER', {
      cause: `${address} is handing over ${listed(moving.map(({ name }) => name))}, and holds its deliveries back`,
      advice: 'wait',
      link: linkTo(moving.map(({ topic }) => topic)),
    }),
  ]
}

/** One for each shard, since its topics share the standby. */
function standbyFindings(nodes: readonly NodeReport[]): Finding[] {
  // A single node cannot have one.
  if (nodes.length < 2) return []
  const behind = nodes.flatMap(({ address: leader, topics }) =>
    [...topics.values()].flatMap(({ topic_name: topic, partitions = [] }) =>
      partitions.flatMap(({ shard, standby }) =>
        standby && standby.lag_ms > STANDBY_LAG_MS ? [{ leader, topic, shard, ...standby }] : [],
      ),
    ),
  )
  return Array.from(Map.groupBy(behind, ({ shard }) => shard).values(), (group): Finding => {
    const { leader, topic, shard, state, address, lag_ms: lagMs, error } = group[0]!
    const name = `shard ${shard} (${listed([...new Set(group.map((one) => one.topic))])})`
    const link = topicLink(topic)
    if (address === null) {
      return finding('NO_STANDBY', {
        link,
        cause: `${name} has had no standby for ${waitText(lagMs)}, so a failover from ${leader} would read its whole backlog${error === undefined ? '' : `: ${error}`}`,
        advice: 'space',
      })
    }
    const progress = state === 'reading' ? 'is still reading the backlog' : 'is behind'
    return finding('STANDBY_BEHIND', {
      link,
      cause: `${address}, the standby of ${name}, ${progress}: there has been no current copy for ${waitText(lagMs)}`,
      advice: 'wait',
      leader,
    })
  })
}

/** One for each topic, from the node that has known of the change longest. */
export function resizeFindings(
  reports: readonly Pick<TopicReport, 'topic_name' | 'resize'>[],
): Finding[] {
  const changes = reports
    .flatMap(({ topic_name: topic, resize }) => (resize ? [{ topic, ...resize }] : []))
    .toSorted((a, b) => b.paused_ms - a.paused_ms)
  return Array.from(
    Map.groupBy(changes, ({ topic }) => topic),
    ([topic, [change]]) =>
      finding('RESIZING', {
        cause: `topic ${topic} is changing from ${change!.from} to ${change!.to} partitions: publishes have been refused for ${waitText(change!.paused_ms)}, and will be for up to ${waitText(change!.left_ms)} more`,
        advice: 'finish',
        topic,
        count: change!.from,
        link: topicLink(topic),
      }),
  )
}

function restoreFinding(topic: string): Finding {
  return finding('RESTORING', {
    cause: `topic ${topic} refuses publishes, because its restore has not finished`,
    advice: 'repeat',
    link: topicLink(topic),
  })
}

function missingFinding(nodes: readonly NodeReport[], topic: string): Finding {
  const reasonOf = ({ topics }: NodeReport): string | undefined =>
    topics.get(topic)?.missing_partitions
  const affected = nodes.filter((node) => reasonOf(node) !== undefined)
  return finding('PARTITIONS_MISSING', {
    cause: `topic ${topic} lacks its partitions on ${listed(affected.map(({ address }) => address))}: ${reasonOf(affected[0]!)}`,
    advice: affected[0]!.replication === undefined ? 'replicate' : 'restore',
    link: topicLink(topic),
  })
}

/** A node that lacks the topic's partitions, or cannot reach NATS, has a finding that says more. */
function gapFindings(nodes: readonly NodeReport[], topic: string): Finding[] {
  const affected = nodes.filter(({ topics, replication }) => {
    const { durability_gap: gap, missing_partitions: missing } = topics.get(topic) ?? {}
    return gap !== undefined && missing === undefined && replication === undefined
  })
  if (affected.length === 0) return []
  const where = listed(affected.map(({ address }) => address))
  return [
    finding('DURABILITY_GAP', {
      cause: `topic ${topic} must be replicated, so its publishes are refused on ${where}, without --replicate-to`,
      advice: 'replicate',
      nodes: where,
      topic,
      link: topicLink(topic),
    }),
  ]
}

function deletedEarlyFinding(nodes: readonly NodeReport[], topic: string): Finding {
  const affected = nodes.flatMap(({ address, topics }) => {
    const deleted = topics.get(topic)?.deleted_early
    return deleted === undefined ? [] : [{ address, ...deleted }]
  })
  const until = new Date(Math.max(...affected.map((one) => one.until_ms))).toISOString()
  const losesIds = affected.some(({ ids }) => ids)
  const effects = [
    ...(affected.some(({ history }) => history) ? ['a replay lacks them despite retain_for'] : []),
    ...(losesIds ? ['after a restart their duplicates are stored again despite dedupe_for'] : []),
  ]
  // A partition keeps that record when it moves to another node.
  const isPartitioned = nodes.some(({ topics }) => topics.get(topic)?.partitions !== undefined)
  const where = isPartitioned ? '' : ` on ${listed(affected.map(({ address }) => address))}`
  return finding('DELETED_EARLY', {
    level: losesIds ? 'warning' : 'notice',
    cause: `a full disk${where} has deleted the finished messages of topic ${topic} up to ${until}: ${effects.join(', and ')}`,
    advice: losesIds ? 'ids' : 'history',
    link: topicLink(topic),
  })
}

export function scheduleFindings(nodes: readonly NodeReport[]): Finding[] {
  const failing = nodes
    .filter((node) => !isCutOff(node, nodes))
    .flatMap((node) => node.failing_schedules ?? [])
  return limited(
    Array.from(
      Map.groupBy(failing, ({ name, of_queue: isOfQueue }) => `${name} ${isOfQueue}`),
      ([, [one]]) => {
        const { name, topic, error, of_queue: isOfQueue } = one!
        if (isOfQueue === true) {
          const cause = `the schedules of queue ${name} cannot add their jobs: ${error}`
          return finding('SCHEDULE_FAILING', { cause, advice: 'queue', name })
        }
        const cause = `schedule ${name} cannot publish to ${topic}: ${error}`
        return finding('SCHEDULE_FAILING', { cause, advice: 'cause', name, link: '/schedules' })
      },
    ),
  )
}
