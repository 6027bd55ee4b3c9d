// Findings about the backlogs of topics and channels. They are notices by default, since each may be intended.

import { isRecordTopic } from '@tsq/protocol'

import { countText, finding, type Finding, listed, waitText, withCommonAdvice } from './finding.ts'
import { Expectations } from './flow/expectations.ts'
import { linkOf, nameOf, observed, targetOf } from './flow/observed.ts'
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
 * @param nodes tell how long messages have waited, and where a pause applies.
 * @param maxUnconsumedMs after how long a backlog without a consumer is an error. Only the operator can tell a crashed
 * consumer from one that runs nightly.
 */
export function queueFindings(
  topics: readonly Queue[],
  dead: DeadLetterNames,
  nodes: readonly NodeReport[] = [],
  maxUnconsumedMs = Infinity,
): Finding[] {
  const expectations = new Expectations(nodes)
  const waits = unconsumedWaits(nodes.map((node) => expectations.applyTo(node)))
  const owners = deadLetterOwners(topics, dead)
  // A failed message counts in its channel's depth until its dead letter is stored.
  const lackingRoom = new Set(
    observed(nodes, (flow) => flow.stalls?.filter(({ unstored = 0 }) => unstored > 0)).map(
      ({ topic, channel }) => `${topic} ${channel}`,
    ),
  )
  const found: ChannelFinding[] = []
  for (const topic of topics) {
    if (topic.paused)
      found.push({ ...pauseFinding({ topic: topic.name, channel: '' }, nodes), depth: Infinity })
    for (const channel of topic.channels) {
      if (channel.name === dead.channel && isRecordTopic(topic.name)) continue
      const owner = channel.name === dead.channel ? owners.get(topic.name) : undefined
      const key = `${topic.name} ${channel.name}`
      let one: Finding | undefined
      if (owner !== undefined) one = deadLetterFinding(owner, channel.depth)
      else if (channel.paused)
        one = pauseFinding({ topic: topic.name, channel: channel.name }, nodes)
      else if (waits.has(key) || !expectations.mayWait(topic.name, channel.name))
        one = channelFinding(
          topic.name,
          channel,
          lackingRoom.has(key),
          waits.get(key),
          maxUnconsumedMs,
        )
      if (one !== undefined) found.push({ ...one, depth: channel.depth })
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

/** @param target has an empty channel for the topic itself. */
function pauseFinding(target: Owner, nodes: readonly NodeReport[]): Finding {
  const addressesWith = (paused: boolean): string[] =>
    nodes.flatMap(({ address, topics }) => {
      const topic = topics.get(target.topic)
      const queue =
        target.channel === '' ? topic : topic?.channels.find(({ name }) => name === target.channel)
      return queue?.paused === paused ? [address] : []
    })
  const running = addressesWith(false)
  const where = ` on ${listed(addressesWith(true))}, but not on ${listed(running)}`
  return finding('PAUSED', {
    cause: `${nameOf(target)} is paused${running.length === 0 ? '' : where}`,
    advice: running.length === 0 ? 'everywhere' : 'partly',
    ...targetOf(target),
    link: linkOf(target),
  })
}

/** The channels in which companions/feeds keeps its commands and its fan-out jobs. */
function isOfFeeds({ topic, channel }: Owner): boolean {
  if (channel === 'apply') return topic.endsWith('.activities')
  return channel === 'write' && /\.fanout\.\w+$/.test(topic)
}

function channelFinding(
  topic: string,
  channel: Queue['channels'][number],
  lacksRoom: boolean,
  waitedMs: number | undefined,
  maxUnconsumedMs: number,
): Finding | undefined {
  const { depth, consumers, isStalled = false, growingMs = 0 } = channel
  const isUnconsumed = depth > 0 && consumers === 0
  if (!isStalled && !isUnconsumed && growingMs < STEADY_MS) return undefined
  const target = { topic, channel: channel.name }
  const name = nameOf(target)
  const waiting = depth === 1 ? '1 message' : `${countText(depth)} messages`
  const link = linkOf(target)
  if (isStalled) {
    const cause = `consumers of ${name} finish nothing: their messages time out`
    return finding('CONSUMERS_STALLED', { cause, advice: 'handlers', link })
  }
  if (isUnconsumed) {
    const wait =
      waitedMs === undefined ? '' : `; its backlog has not moved for ${waitText(waitedMs)}`
    const cause = `${name} has ${waiting} and no consumer${wait}`
    const level = (waitedMs ?? 0) >= maxUnconsumedMs ? 'error' : 'notice'
    if (isOfFeeds(target)) {
      const feeds = `feeds are not running: ${cause}`
      return finding('NO_CONSUMER', { level, cause: feeds, advice: 'feeds', link })
    }
    const advice = lacksRoom ? 'full_disk' : 'start'
    return finding('NO_CONSUMER', { level, cause, advice, ...target, link })
  }
  const minutes = Math.floor(growingMs / 60_000)
  const cause = `${name} is falling behind: ${waiting} waiting, growing for ${minutes} minutes`
  return finding('FALLING_BEHIND', { cause, advice: 'consumers', link })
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
  return finding('DEAD_LETTERS', {
    cause: `channel ${owner.channel} of ${owner.topic} has ${letters}`,
    advice: 'list',
    ...owner,
    link: `${linkOf(owner)}?view=dead`,
  })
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
  const { code, level } = sorted[named.length]!
  return [...named, withCommonAdvice({ code, level, cause }, { advice: 'more' })]
}
