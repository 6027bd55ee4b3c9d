// Compares the nodes' topics. A total over all nodes hides a node that has missed a command.

import { isRecordTopic } from '@tsq/protocol'

import { finding, listed, topicLink } from './finding.ts'
import { Expectations } from './flow/expectations.ts'
import { linkOf, nameOf, targetOf, type TopicFinding } from './flow/observed.ts'
import type { NodeReport, TopicReport } from './report.ts'

/** How many nodes a finding about settings names. */
const MAX_DIFFERING = 3

interface Copy {
  readonly node: NodeReport
  readonly report: TopicReport
}

export function differenceFindings(
  nodes: readonly NodeReport[],
  expectations = new Expectations(nodes),
): TopicFinding[] {
  if (nodes.length < 2) return []
  const missedReplication = partlyReplicatedTopics(nodes).map(replicationFinding)
  const others = [...copiesByTopic(nodes)].flatMap(([topic, all]) => [
    ...missingTopicFindings(topic, all, nodes),
    ...(all.length < 2
      ? []
      : [
          ...channelFindings(topic, all, expectations),
          ...settingsFindings(topic, all, expectations),
        ]),
  ])
  return [...missedReplication, ...others]
}

/** A topic that some nodes replicate and others keep local, with the addresses of both kinds. */
export interface PartlyReplicated {
  readonly topic: string
  readonly replicatedOn: readonly string[]
  readonly localOn: readonly string[]
}

/**
 * Leaves out dead letters and records, which a node of 0.9.0 replicates even for a local
 * topic. A node that knows a topic to be partitioned refuses to store it locally, so it is left out too.
 */
export function partlyReplicatedTopics(nodes: readonly NodeReport[]): PartlyReplicated[] {
  return [...copiesByTopic(nodes)].flatMap(([topic, all]) => {
    if (topic.endsWith('.dead') || isRecordTopic(topic)) return []
    const replicatedOn = addressesOf(all.filter(({ report }) => report.replicated === true))
    const localOn = addressesOf(all.filter(isLocal))
    return replicatedOn.length > 0 && localOn.length > 0 ? [{ topic, replicatedOn, localOn }] : []
  })
}

function isLocal({ report }: Copy): boolean {
  const isPartitioned = report.partitions !== undefined || report.missing_partitions !== undefined
  return report.replicated !== true && !isPartitioned
}

function replicationFinding({ topic, replicatedOn, localOn }: PartlyReplicated): TopicFinding {
  const nodes = listed(localOn)
  const found = finding('SETTINGS_DIFFER', {
    level: 'warning',
    cause: `topic ${topic} is replicated on ${listed(replicatedOn)}, but local on ${nodes}: a message that is published there is on only one disk.`,
    advice: 'replicate',
    nodes,
    link: topicLink(topic),
  })
  return { ...found, topic }
}

function copiesByTopic(nodes: readonly NodeReport[]): Map<string, Copy[]> {
  const copies = nodes.flatMap((node) =>
    Array.from(node.topics.values(), (report) => ({ node, report })),
  )
  return Map.groupBy(copies, ({ report }) => report.topic_name)
}

function addressesOf(copies: readonly Copy[]): string[] {
  return copies.map(({ node }) => node.address)
}

/** A node that creates topics on demand gets this one with its first publish, and the catalog brings a replicated one. */
function missingTopicFindings(
  topic: string,
  all: readonly Copy[],
  nodes: readonly NodeReport[],
): TopicFinding[] {
  if (topic.endsWith('#ephemeral') || topic.endsWith('.dead') || isRecordTopic(topic)) return []
  if (all.some(({ report }) => report.replicated === true)) return []
  const lacking = nodes.filter(
    ({ node, topics }) => node?.auto_create_topics === false && !topics.has(topic),
  )
  if (lacking.length === 0) return []
  const isMissed =
    all.some(({ report }) => report.for_all_nodes === true) &&
    lacking.some(({ node }) => node!.deleted_topics?.includes(topic) !== true)
  // A channel that only some nodes have may be their own.
  const channels = all[0]!.report.channels.filter(
    ({ name }) =>
      !name.endsWith('#ephemeral') &&
      all.every(({ report }) => report.channels.some((one) => one.name === name)),
  )
  const found = finding('TOPIC_MISSING', {
    level: isMissed ? 'warning' : 'notice',
    cause: `topic ${topic} is missing on ${listed(lacking.map(({ address }) => address))}, so publishes are refused there. It exists on ${listed(addressesOf(all))}.`,
    advice: 'create',
    topic,
    commands: [
      `tsq topic create ${topic}`,
      ...channels.map(({ name }) => `tsq channel create ${topic} ${name}`),
    ].join(' && '),
    link: topicLink(topic),
  })
  return [{ ...found, topic }]
}

function channelFindings(
  topic: string,
  all: readonly Copy[],
  expectations: Expectations,
): TopicFinding[] {
  if (topic.endsWith('#ephemeral')) return []
  // A node without channels holds its messages back for the first one, which the stalls report.
  // A leader has the channels of all nodes, and `MOVING` names those that this changes.
  const copies = all
    .filter(({ report }) => report.partitions === undefined && report.replicated !== true)
    .filter(({ report }) => report.channels.length > 0)
    .map((copy) => ({ ...copy, names: new Set(copy.report.channels.map(({ name }) => name)) }))
  const channels = new Set(copies.flatMap(({ names }) => [...names]))
  return [...channels].flatMap((channel): TopicFinding[] => {
    const lacking = copies.filter((one) => !one.names.has(channel) && !isForeignTo(one, channel))
    if (lacking.length === 0 || channel.endsWith('#ephemeral')) return []
    if (expectations.isExempt(topic, channel)) return []
    const having = copies.filter(({ names }) => names.has(channel))
    const isLosing = lacking.some(
      ({ report }) =>
        report.message_count > 0 &&
        having.some((other) => isMeantToMatch(report, other, expectations)),
    )
    const target = { topic, channel }
    const found = finding('CHANNEL_MISSING', {
      level: isLosing ? 'warning' : 'notice',
      cause: `${nameOf(target)} is missing on ${listed(addressesOf(lacking))}, so it does not get the messages that are published there. It exists on ${listed(addressesOf(having))}.`,
      advice: 'create',
      ...targetOf(target),
      link: linkOf(target),
    })
    return [{ ...found, topic }]
  })
}

/** Whether the node has been told that the channel belongs to other hosts. */
function isForeignTo({ node, report }: Copy, channel: string): boolean {
  const name = `${report.topic_name}/${channel}`
  return node.node?.foreign_channels?.includes(name) === true
}

/**
 * A node with a durable channel of its own may be meant to have its own consumers, even if they are not running now. But if
 * the other node has deleted that channel and nobody consumes it, the node has missed its replacement.
 */
function isMeantToMatch(
  { topic_name: topic, channels }: TopicReport,
  other: Copy & { readonly names: ReadonlySet<string> },
  expectations: Expectations,
): boolean {
  const deleted = other.node.node?.deleted_channels ?? []
  return channels
    .filter(({ name }) => !name.endsWith('#ephemeral') && !other.names.has(name))
    .filter(({ name }) => !expectations.isExempt(topic, name) && !isForeignTo(other, name))
    .every(({ name, consumers }) => consumers === 0 && deleted.includes(`${topic}/${name}`))
}

function settingsFindings(
  topic: string,
  all: readonly Copy[],
  expectations: Expectations,
): TopicFinding[] {
  const groups = Map.groupBy(all, ({ report }) => report.settings_fingerprint)
  if (groups.size === 1) return []
  const [, ...smaller] = [...groups.values()].toSorted((a, b) => b.length - a.length)
  const differing = addressesOf(groups.get(undefined) ?? smaller.flat())
  const more = differing.length - MAX_DIFFERING
  const where = differing.slice(0, MAX_DIFFERING).join(', ') + (more > 0 ? ` and ${more} more` : '')
  const cause = groups.has(undefined)
    ? `topic ${topic} has settings on some nodes, but none on ${where}`
    : `topic ${topic} has different settings on ${where}`
  const names = differingNames(Array.from(groups.values(), ([first]) => first!.report))
  const isOfExempt = (name: string): boolean =>
    name.includes('/') && expectations.isExempt(topic, name.split('/')[0]!)
  if (names.length > 0 && names.every(isOfExempt)) return []
  const found = finding('SETTINGS_DIFFER', {
    // One of the nodes then skips wanted messages, or delivers unwanted ones.
    level: names.some((name) => name.endsWith('/filter')) ? 'warning' : 'notice',
    cause: names.length === 0 ? cause : `${cause}: ${listed(names)}`,
    advice: names.length === 0 ? 'unnamed' : 'named',
    topic,
    commands: commandsFor(topic, names),
    link: `${topicLink(topic)}?view=settings`,
  })
  return [{ ...found, topic }]
}

/** Leaves out the nodes that report only one fingerprint for all settings. */
function differingNames(reports: readonly TopicReport[]): string[] {
  const known = reports
    .filter((one) => one.settings_fingerprint === undefined || one.setting_hashes !== undefined)
    .map((one) => one.setting_hashes ?? [])
  const rows = known.flat().filter((row) => !known.every((hashes) => hashes.includes(row)))
  return [...new Set(rows.map((row) => row.split('=')[0]!))]
}

/**
 * Only the operator knows which node has the right value, so the commands leave it open.
 *
 * @param names `name` or `channel/name`.
 */
function commandsFor(topic: string, names: readonly string[]): string {
  const byChannel = Map.groupBy(names, (name) => name.slice(0, Math.max(name.indexOf('/'), 0)))
  return Array.from(byChannel, ([channel, some]) => {
    const { kind, target } = targetOf({ topic, channel })
    const values = some.map((name) => `${name.slice(name.indexOf('/') + 1)}=<value>`)
    return `tsq ${kind} set ${target} ${values.join(' ')}`
  }).join(' && ')
}
