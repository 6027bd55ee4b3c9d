// Finds what has become of one message, from the state that its channels keep anyway. It changes nothing.

import type { ChannelName, ChildCounts } from '@tsq/protocol'

import type { ChannelView } from '../channel/interfaces.ts'
import { isSkipped } from '../channel/filter/lookup.ts'
import { isWaiting } from '../channel/operations/dropping.ts'
import { DEAD_LETTERING, DEFERRED, IN_FLIGHT, SETTLED } from '../window/cells.ts'
import { checkedSequenceOf, sequenceOf } from '../history/positions.ts'
import { childCountOf, isParentTime } from '../log/parents.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import type { Topic } from '../topic/topic.ts'

/** A channel does not record how it has settled a message, so `finished` also covers a dead letter that is stored. */
export interface Whereabouts {
  readonly state: 'waiting' | 'deferred' | 'in_flight' | 'finished' | 'dead'
  /** Present if a worker is known to have finished it. */
  readonly completed?: true
  /** Deliveries so far. Not kept once the message is settled. */
  readonly attempts?: number
  /** Unix ms at which a deferred message comes due, or one in flight times out. */
  readonly dueMs?: number
  /** Present if runs have ended with their worker. */
  readonly interruptions?: number
  /** Unix ms at which a message in flight was delivered. */
  readonly startedMs?: number
  /** The id of the subscriber that has it in flight. */
  readonly owner?: number
  /** Present for a message that is dead or waits for a retry, if the error of its last attempt is known. */
  readonly error?: string
  /** What the run of a message in flight has last reported, as JSON. */
  readonly progress?: string
  /** Present for a message in flight that is cancelled. */
  readonly stopping?: true
  /** Present for a deferred message that waits for its children. It has no `dueMs`. */
  readonly children?: ChildCounts
}

export interface Located {
  /** Whether the log still has the message. */
  readonly isStored: boolean
  /** Without the channels that the message was not published to, or whose filter it does not match. */
  readonly channels: ReadonlyMap<ChannelName, Whereabouts>
  /** The channels whose filter it does not match. */
  readonly filtered: ReadonlySet<ChannelName>
}

/** Undefined if no log of the topic has given out this id. @throws if a read fails. */
export function locateMessage(topic: Topic, id: string, wallMs: number): Located | undefined {
  for (const part of topic.parts) {
    const sequence = checkedSequenceOf(part, id)
    if (sequence === undefined) continue
    const { log } = part
    const isStored = sequence >= log.firstSequence && log.exists(sequence)
    const dueMs = isStored ? log.dueMsOf(sequence) : 0
    const channels = new Map<ChannelName, Whereabouts>()
    const filtered = new Set<ChannelName>()
    for (const channel of part.channels.values()) {
      if (dueMs < 0 && isForAnother(dueMs, singleChannelMarkerOf(channel.name))) continue
      const laterMs = dueMs > wallMs ? dueMs : undefined
      const view = channel.view()
      const found: Whereabouts = isStored
        ? withRuns(whereabouts(view, sequence, laterMs), view, sequence)
        : { state: 'finished' }
      const isCompleted = view.messages.completions?.has(sequence) === true
      if (isStored && isSkipped(view, sequence)) filtered.add(channel.name)
      else channels.set(channel.name, isCompleted ? { ...found, completed: true } : found)
    }
    return { isStored, channels, filtered }
  }
  return undefined
}

/** Whether a message was released before the channel was created, so that the channel has never had it. */
export function precedesChannel(topic: Topic, id: string, name: ChannelName): boolean {
  return topic.parts.some((part) => {
    const { createdAt = 0, restoredStart = 0 } = part.channels.get(name)?.admin.history ?? {}
    const start = createdAt || restoredStart
    return start > 0 && (checkedSequenceOf(part, id) ?? Infinity) < start
  })
}

/**
 * Whether `id` names the message `other` or a later one of the same log. The ids alone cannot tell,
 * because a log gets a new id prefix after a restore or an outage.
 *
 * @throws if a read fails.
 */
export function isSameOrLater(topic: Topic, id: string, other: string): boolean {
  return (
    id === other ||
    topic.parts.some(
      (part) => (checkedSequenceOf(part, id) ?? -1) >= (sequenceOf(part, other) ?? Infinity),
    )
  )
}

function withRuns(
  found: Whereabouts,
  { window, dueTimes, messages }: ChannelView,
  sequence: number,
): Whereabouts {
  if (found.state === 'finished') return found
  const interruptions = messages.interruptionsOf(sequence)
  if (interruptions === 0 && found.state !== 'in_flight') return found
  return {
    ...found,
    ...(interruptions > 0 && { interruptions }),
    ...(found.state === 'in_flight' && {
      startedMs: Math.floor(window.deliveredAtOf(sequence) + dueTimes.offsetMs()),
    }),
  }
}

/** @param laterMs the due time in the log, if it has not come yet. */
export function whereabouts(
  view: ChannelView,
  sequence: number,
  laterMs: number | undefined,
): Whereabouts {
  const found = stateIn(view, sequence, laterMs)
  // A parent that no longer waits, or that runs again, may have children that are being retried.
  const retries = found.children === undefined ? view.childRetriesOf(sequence) : undefined
  if (retries === undefined) return found
  const { total, pending } = retries
  return { ...found, children: { total, ended: Math.max(total - pending.length, 0) } }
}

function stateIn(
  { window, deferral, dueTimes, messages, retries, families }: ChannelView,
  sequence: number,
  laterMs: number | undefined,
): Whereabouts {
  const code = window.stateOf(sequence)
  if (code === SETTLED) {
    // A deferred message may be settled before the cursor reaches it.
    if (deferral.ahead.has(sequence) || !isWaiting(window, sequence, false))
      return { state: 'finished' }
    const total = childCountOf(laterMs ?? 0)
    if (total !== undefined)
      return { state: 'deferred', attempts: 0, children: { total, ended: 0 } }
    return laterMs === undefined
      ? { state: 'waiting', attempts: 0 }
      : { state: 'deferred', attempts: 0, dueMs: laterMs }
  }
  const attempts = window.find(sequence) === -1 ? 0 : window.attemptsOf(sequence)
  const isDead = code === DEAD_LETTERING
  const error = isDead
    ? retries.fatalErrorOf(sequence)
    : messages.lastErrors?.get(sequence, attempts)
  const last = error !== undefined && { error }
  if (isDead) return { state: 'dead', attempts, ...last }
  if (code !== DEFERRED && code !== IN_FLIGHT) return { state: 'waiting', attempts, ...last }
  const dueMs = Math.round(window.deadlineOf(sequence) + dueTimes.offsetMs())
  const children = isParentTime(dueMs) ? families?.countsOf(sequence) : undefined
  if (children !== undefined) return { state: 'deferred', attempts, children }
  if (code === DEFERRED) return { state: 'deferred', attempts, dueMs, ...last }
  const progress = messages.runs?.progressOf(sequence)
  return {
    state: 'in_flight',
    attempts,
    dueMs,
    owner: messages.subscriberIdOf(sequence),
    ...(progress !== undefined && { progress }),
    ...(messages.runs?.stopped.has(sequence) === true && { stopping: true }),
  }
}
