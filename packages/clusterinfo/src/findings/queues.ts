// Findings about the backlogs of topics and channels. They are notices, since they say nothing about the cluster's health.

import { countText, type Finding, topicLink } from './finding.ts'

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

export function queueFindings(topics: readonly Queue[], dead: DeadLetterNames): Finding[] {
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
      const finding = owner
        ? deadLetterFinding(owner, channel.depth)
        : channelFinding(topic.name, channel, withDeadLetters.has(`${topic.name} ${channel.name}`))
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

const KINDS = {
  DEAD_LETTERS: 'have dead letters',
  CONSUMERS_STALLED: 'have consumers that finish nothing',
  FALLING_BEHIND: 'are falling behind',
  NO_CONSUMER: 'have messages and no consumer',
  PAUSED: 'are paused',
}

/** A failed message counts in its channel's depth until its dead letter is stored, but no consumer gets it. */
export function fullDiskAdvice({ topic, channel }: Owner): string {
  return `If the disk is full, failed messages wait for room for their dead letters: enlarge it, or run "tsq dead return ${topic} ${channel}" with a working consumer, or "tsq dead drop ${topic} ${channel}".`
}

function channelLink({ topic, channel }: Owner): string {
  return `${topicLink(topic)}/${encodeURIComponent(channel)}`
}

function channelFinding(
  topic: string,
  channel: Queue['channels'][number],
  hasDeadLetters: boolean,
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
  if (isUnconsumed)
    return finding(
      'NO_CONSUMER',
      `${name} has ${waiting} and no consumer`,
      hasDeadLetters
        ? `${fullDiskAdvice({ topic, channel: channel.name })} Otherwise start a consumer.`
        : 'Start one, or delete the channel if it is no longer needed.',
    )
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

/** Names the deepest channels with the same problem, and says how many more there are. */
function deepest(channels: readonly ChannelFinding[], what: string): Finding[] {
  const sorted = channels.toSorted((a, b) => b.depth - a.depth || 0)
  const named: Finding[] = sorted.slice(0, MAX_PER_PROBLEM)

  const more = channels.length - named.length
  if (more === 0) return named
  const cause = `${more} more channels ${what}`
  return [...named, { code: named[0]!.code, level: 'notice', cause, next: '' }]
}
