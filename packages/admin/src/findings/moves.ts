// What has not reached the leader of its topic yet, and why: after an upgrade from 0.9.0, when a
// single node joins a cluster, or when a topic becomes replicated.

import { formatSize, isEphemeralName, isRecordTopic } from '@tsq/protocol'

import { withoutDrained } from '../api/missed-nodes.ts'
import type { Naming } from './absences.ts'
import {
  countText,
  finding,
  type Finding,
  limited,
  listed,
  MAX_NAMED,
  nodeLink,
  topicsText,
  waitText,
} from './finding.ts'
import type { NodeReport, TopicReport } from './report.ts'
import { isCutOff } from './witnesses.ts'

/** A move that has failed for this long is no longer held up by a restart. */
const STUCK_MS = 60_000
/** An operator must check each of these before the upgrade ends, so more are named than usual. */
const MAX_CHANNELS = 100

const OBSTACLES: Readonly<Record<string, string>> = {
  'no room': 'has too little disk space',
  'needs a newer tsq': 'needs a newer tsq',
}

export function moveFindings(all: readonly NodeReport[], naming: Naming): Finding[] {
  const nodes = all.filter(({ replication }) => replication !== undefined)
  return limited([
    ...upgradeFindings(nodes, naming),
    ...failureFindings(nodes),
    ...silentFindings(nodes, naming),
    ...restoreFindings(nodes, naming),
    ...copyFindings(nodes, naming),
  ])
}

/** The running nodes of 0.9.0. Such a node has a stream, and does not report `older_peers`. */
function olderNodes(nodes: readonly NodeReport[]): string[] {
  const addresses = nodes.flatMap(
    ({ address, replication }) => replication!.older_peers ?? (replication!.home ? address : []),
  )
  return [...new Set(addresses)].toSorted()
}

/** Dead letters and records move with their topic. */
function lacksLeader(report: TopicReport): boolean {
  const { topic_name: name, replicated, partitions, missing_partitions: missing } = report
  if (isEphemeralName(name) || name.endsWith('.dead') || isRecordTopic(name)) return false
  return replicated === true && partitions === undefined && missing === undefined
}

interface Copy {
  readonly address: string
  readonly report: TopicReport
}

function upgradeFindings(nodes: readonly NodeReport[], { nameOf }: Naming): Finding[] {
  const older = olderNodes(nodes)
  const owners = nodes.filter(({ replication }) => replication!.home).map((one) => one.address)
  if (older.length + owners.length === 0) return []
  const copies = nodes.flatMap(({ address, topics }) =>
    [...topics.values()].filter(lacksLeader).map((report) => ({ address, report })),
  )
  const byTopic = Map.groupBy(copies, ({ report }) => report.topic_name)
  const topics = topicsText([...byTopic.keys()])
  if (older.length === 0) {
    const left = byTopic.size === 0 ? '' : ` Still without a leader: ${topics}.`
    const cause = `Messages are moving from the streams that tsq 0.9.0 has left on ${listed(owners.map(nameOf))} to the leaders of their topics.${left}`
    return [finding('MOVING', { cause, advice: 'none' })]
  }
  if (byTopic.size === 0) return []
  const channels = [...byTopic.values()].flatMap((some) => partialChannels(some, nameOf))
  const more = channels.length > MAX_CHANNELS ? `, and ${channels.length - MAX_CHANNELS} more` : ''
  const changes =
    channels.length === 0
      ? ''
      : ` These channels have read only some hosts' messages, and will get the whole topic: ${channels.slice(0, MAX_CHANNELS).join(', ')}${more}.`
  const cause = `Each replicated topic gets one leader once no node runs tsq 0.9.0. That applies to ${topics}.${changes}`
  return [finding('MOVING', { cause, advice: 'upgrade', nodes: listed(older.map(nameOf)) })]
}

/** A node with neither channels nor messages of a topic has only heard of it. */
function partialChannels(copies: readonly Copy[], nameOf: Naming['nameOf']): string[] {
  const used = copies.filter(({ report }) => report.channels.length + report.message_count > 0)
  const channels = used.flatMap(({ address, report }) =>
    report.channels
      .filter(({ name }) => !isEphemeralName(name))
      .map(({ name }) => ({ address, name: `${report.topic_name}/${name}` })),
  )
  return [...Map.groupBy(channels, ({ name }) => name)]
    .filter(([, some]) => some.length < used.length)
    .map(([name, some]) => `${name} (${listed(some.map(({ address }) => nameOf(address)))})`)
}

/** One for each reason, since a node that is down holds up many topics. */
function failureFindings(nodes: readonly NodeReport[]): Finding[] {
  const failures = nodes.flatMap(({ replication }) => replication!.unmoved ?? [])
  const count = Math.max(0, ...nodes.map(({ replication }) => replication!.unmoved_count ?? 0))
  const named = new Set(failures.map(({ topic }) => topic)).size
  const total = count > named ? ` In all, at least ${countText(count)} topics cannot move.` : ''
  return Array.from(
    Map.groupBy(failures, ({ reason }) => reason),
    ([reason, some]) => {
      const ms = Math.max(...some.map(({ age_ms: age }) => age))
      const isRefusing = some.some(({ refusing }) => refusing)
      const topics = topicsText(some.map(({ topic }) => topic))
      const effect = isRefusing ? ' Publishes are refused meanwhile.' : ''
      return finding('MOVING', {
        level: isRefusing ? 'error' : ms >= STUCK_MS ? 'warning' : 'notice',
        cause: `For ${waitText(ms)}, ${topics} could not move to one leader: ${reason}.${effect}${total}`,
        advice: 'cause',
      })
    },
  )
}

/** The streams of absent nodes that nobody has claimed. Each other node reports them, and why it has not. */
function silentFindings(nodes: readonly NodeReport[], { nameOf }: Naming): Finding[] {
  const claimed = new Set(
    nodes.flatMap(({ replication }) => replication!.adopted.map(({ home }) => home)),
  )
  const waiting = nodes.flatMap((node) =>
    withoutDrained(node.replication!)
      .silent.filter(({ home, why }) => !claimed.has(home) && why !== 'damaged')
      // A node that stops says so in its stream, so that is no conclusion from its silence.
      .filter(({ why }) => why === 'stopped' || !isCutOff(node, nodes))
      .map((stream) => ({ ...stream, reporter: node.address })),
  )
  return Array.from(
    Map.groupBy(waiting, ({ from }) => from),
    ([from, streams]) => {
      const node = nameOf(from)
      const sizes = new Map(streams.map(({ home, bytes }) => [home, bytes]))
      const size = formatSize(sizes.values().reduce((sum, bytes) => sum + bytes, 0))
      const waits = `Messages wait in the stream that ${node} has from tsq 0.9.0 (${size}).`
      const dueMs = streams.flatMap(({ due_ms: ms }) => ms ?? [])
      if (dueMs.length > 0) {
        const cause = `${waits} Unless it resumes that stream, another node restores them in about ${waitText(Math.min(...dueMs))}.`
        return finding('MOVING', { level: 'warning', cause, advice: 'none' })
      }
      const obstacles = streams
        .slice(0, MAX_NAMED)
        .map(({ reporter, why }) => `${nameOf(reporter)} ${OBSTACLES[why] ?? `reports "${why}"`}`)
      const cause = `${waits} No other node can restore them: ${obstacles.join(', ')}.`
      return finding('MOVING', { level: 'error', cause, advice: 'stream', node })
    },
  )
}

function restoreFindings(nodes: readonly NodeReport[], { nameOf }: Naming): Finding[] {
  return nodes.flatMap(({ address, replication }) =>
    withoutDrained(replication!)
      .adopted.filter(({ state }) => state !== 'settled')
      .map(({ from, state, depth, bytes, read_bytes: readBytes }) => {
        const stream = `the stream that ${nameOf(from)} had from tsq 0.9.0`
        const percent = Math.floor((100 * readBytes) / Math.max(bytes, 1))
        const isReading = state === 'reading'
        return finding('MOVING', {
          level: isReading ? 'warning' : 'notice',
          cause: isReading
            ? `${nameOf(address)} is restoring ${stream}: ${percent}% of ${formatSize(bytes)}.`
            : `${nameOf(address)} has restored ${stream}. Messages left in it: ${countText(depth ?? 0)}.`,
          advice: 'none',
          link: nodeLink(address),
        })
      }),
  )
}

function copyFindings(nodes: readonly NodeReport[], { nameOf }: Naming): Finding[] {
  return nodes
    .filter(({ replication }) => replication!.without_copy_bytes > 0)
    .map(({ address, replication }) =>
      finding('MOVING', {
        cause: `${formatSize(replication!.without_copy_bytes)} of older messages are only on the disk of ${nameOf(address)}.`,
        advice: 'keep',
        node: nameOf(address),
        link: nodeLink(address),
      }),
    )
}
