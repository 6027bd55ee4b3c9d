// Findings about the backlogs of topics and channels. They are notices by default, since each may be intended.

import { countText, type Finding, topicLink, waitText } from './finding.ts'
import { observed } from './flow/observed.ts'
import type { NodeReport } from './report.ts'

/** How many channels with the same problem are named. */
const MAX_PER_PROBLEM = 12
/** A channel that has grown for this long is more than a burst. */
const STEADY_MS = 300_000

/** Totals over all nodes. */
export interface Queue {
  readonly name: string
  readonly paused: boolean
  readonly channels: readonly {
    readonly name: string
    readonly paused: boolean
    readonly depth: number
    readonly consumers: number
    /** This and the following need more than one sample. Whether messages time out and none is finished. */
    readonly isStalled?: boolean
    readonly growingMs?: number
  }[]
}

/** Where a channel's dead letters are kept. */
export interface DeadLetterNames {
  topicOf(topic: string, channel: string): string | undefined
  readonly channel: string
}

interface Owner {
  readonly topic: string
  readonly channel: string
}

interface ChannelFinding extends Finding {
  readonly depth: number
}

/**
 * @param nodes tell how long messages have waited.
 * @param maxUnconsumedMs after how long a backlog without a consumer is an error. Only the operator can tell a crashed
 * consumer from one that runs nightly.
 */
export function queueFindings(
  topics: readonly Queue[],
  dead: DeadLetterNames,
  nodes: readonly NodeReport[] = [],
  maxUnconsumedMs = Infinity,
): Finding[] {
  const waits = unconsumedWaits(nodes)
  const owners = deadLetterOwners(topics, dead)
  const withDeadLetters = new Set(
    topics.flatMap(({ name, channels }) => {
      const owner = owners.get(name)
      return owner && channels.some(({ depth }) => depth > 0)
        ? [`${owner.topic} ${owner.channel}`]
        : []
    }),
  )
  const found: ChannelFinding[] = []
  for (const topic of topics) {
    if (topic.paused) {
      const cause = `topic ${topic.name} is paused`
      const next = `To resume: tsq topic unpause ${topic.name}`
      found.push({
        code: 'PAUSED',
        level: 'notice',
        cause,
        next,
        link: topicLink(topic.name),
        depth: Infinity,
      })
    }
    for (const channel of topic.channels) {
      const owner = channel.name === dead.channel ? owners.get(topic.name) : undefined
      const key = `${topic.name} ${channel.name}`
      const finding = owner
        ? deadLetterFinding(owner, channel.depth)
        : channelFinding(
            topic.name,
            channel,
            withDeadLetters.has(key),
            waits.get(key),
            maxUnconsumedMs,
          )
      if (finding !== undefined) found.push({ ...finding, depth: channel.depth })
    }
  }
  return Object.entries(KINDS).flatMap(([code, what]) =>
    deepest(
      found.filter((one) => one.code === code),
      what,
    ),
  )
}

/** The longest wait on any node, by topic and channel. Nodes report none of under 10 s. */
function unconsumedWaits(nodes: readonly NodeReport[]): Map<string, number> {
  const waits = new Map<string, number>()
  for (const { topic, channel, reason, stalled_ms: ms } of observed(nodes, (flow) => flow.stalls)) {
    const key = `${topic} ${channel}`
    if (reason === 'no_consumer') waits.set(key, Math.max(ms, waits.get(key) ?? 0))
  }
  return waits
}

const KINDS = {
  DEAD_LETTERS: 'have dead letters',
  CONSUMERS_STALLED: 'have consumers that finish nothing',
  FALLING_BEHIND: 'are falling behind',
  NO_CONSUMER: 'have messages and no consumer',
  PAUSED: 'are paused',
}

/** A failed message counts in its channel's depth until its dead letter is stored, but no consumer gets it. */
export function fullDiskAdvice({ topic, channel }: Owner): string {
  return `If the disk is full, failed messages wait for room for their dead letters: enlarge it, or run "tsq dead return ${topic} ${channel}" with a working consumer, or "tsq dead drop ${topic} ${channel}". Only the return also reaches the messages that still wait.`
}

function channelLink({ topic, channel }: Owner): string {
  return `${topicLink(topic)}/${encodeURIComponent(channel)}`
}

function channelFinding(
  topic: string,
  channel: Queue['channels'][number],
  hasDeadLetters: boolean,
  waitedMs: number | undefined,
  maxUnconsumedMs: number,
): Finding | undefined {
  const { depth, consumers, paused, isStalled = false, growingMs = 0 } = channel
  const isUnconsumed = depth > 0 && consumers === 0
  if (!paused && !isStalled && !isUnconsumed && growingMs < STEADY_MS) return undefined
  const name = `channel ${channel.name} of ${topic}`
  const waiting = depth === 1 ? '1 message' : `${countText(depth)} messages`
  const link = channelLink({ topic, channel: channel.name })
  const finding = (code: keyof typeof KINDS, cause: string, next: string): Finding => ({
    code,
    level: 'notice',
    cause,
    next,
    link,
  })
  if (paused)
    return finding(
      'PAUSED',
      `${name} is paused`,
      `To resume: tsq channel unpause ${topic} ${channel.name}`,
    )
  if (isStalled)
    return finding(
      'CONSUMERS_STALLED',
      `consumers of ${name} finish nothing: their messages time out`,
      'Check their handlers, or raise their message timeout.',
    )
  if (isUnconsumed) {
    const wait =
      waitedMs === undefined ? '' : `; its backlog has not moved for ${waitText(waitedMs)}`
    const notice = finding(
      'NO_CONSUMER',
      `${name} has ${waiting} and no consumer${wait}`,
      hasDeadLetters
        ? `${fullDiskAdvice({ topic, channel: channel.name })} Otherwise start a consumer.`
        : 'Start one, or delete the channel if it is no longer needed.',
    )
    return (waitedMs ?? 0) >= maxUnconsumedMs ? { ...notice, level: 'error' } : notice
  }
  const minutes = Math.floor(growingMs / 60_000)
  return finding(
    'FALLING_BEHIND',
    `${name} is falling behind: ${waiting} waiting, growing for ${minutes} minutes`,
    'Add consumers.',
  )
}

/** Maps each dead-letter topic to the channel that it belongs to. */
function deadLetterOwners(topics: readonly Queue[], dead: DeadLetterNames): Map<string, Owner> {
  const owners = new Map<string, Owner>()
  const isCandidate = ({ channels }: Queue): boolean =>
    channels.some(({ name }) => name === dead.channel)
  if (!topics.some(isCandidate)) return owners
  for (const { name: topic, channels } of topics) {
    for (const { name: channel } of channels) {
      const deadTopic = dead.topicOf(topic, channel)
      if (deadTopic !== undefined) owners.set(deadTopic, { topic, channel })
    }
  }
  return owners
}

function deadLetterFinding(owner: Owner, depth: number): Finding | undefined {
  if (depth === 0) return undefined
  const letters = depth === 1 ? '1 dead letter' : `${countText(depth)} dead letters`
  return {
    code: 'DEAD_LETTERS',
    level: 'notice',
    cause: `channel ${owner.channel} of ${owner.topic} has ${letters}`,
    next: `To see why: tsq dead list ${owner.topic} ${owner.channel}`,
    link: `${channelLink(owner)}?view=dead`,
  }
}

/** Names the deepest channels with the same problem, and says how many more there are. Errors come first. */
function deepest(channels: readonly ChannelFinding[], what: string): Finding[] {
  const sorted = channels.toSorted(
    (a, b) => Number(b.level === 'error') - Number(a.level === 'error') || b.depth - a.depth || 0,
  )
  const named: Finding[] = sorted.slice(0, MAX_PER_PROBLEM)

  const more = channels.length - named.length
  if (more === 0) return named
  const cause = `${more} more channels ${what}`
  return [...named, { code: named[0]!.code, level: sorted[named.length]!.level, cause, next: '' }]
}
