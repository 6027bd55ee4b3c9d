import type { Channel, ChannelLog, Topic } from '@tsq/broker'
import type { StallReason } from '@tsq/admin/stats'

import { FAILING_MS, type Stall } from './backlog-watch.ts'
import { FailureShare } from './failure-share.ts'
import { HISTORY_MS } from './run.ts'

/** One or two messages that keep failing say nothing about the consumer. */
const MIN_MESSAGES = 3
/** How long the last failure is reported once none of the messages waits for a retry. */
const RECENT_MS = 60_000

const COUNTERS = [
  'finished',
  'givenUp',
  'failures',
  'failedMessages',
  'dead',
  'timedOut',
  'abandoned',
] as const
type Counters = Record<(typeof COUNTERS)[number], number>

interface Streak {
  messages: number
  dead: number
  readonly countsRequeues: boolean
  readonly firstMs: number
  lastMs: number
  reason: StallReason
}

/**
 * Finds the channels whose messages all fail. Their backlog does not show that: with `retry` the
 * messages are deferred, and with `max_attempts` they leave as dead letters. Only a success ends a
 * streak, and it spans all of a topic's logs, so one bad key in its own partition is none.
 */
export class FailureStreaks {
  /** By the channel of one log. */
  readonly #seen = new WeakMap<ChannelLog, Counters>()
  /** By the node's own channel. */
  readonly #streaks = new WeakMap<Channel, Streak>()
  /** Only for channels that have had a failure. */
  readonly #shares = new WeakMap<Channel, FailureShare>()

  sample(topic: Topic, own: Channel, nowMs: number): Stall | undefined {
    const more = this.#increase(topic, own)
    if (more.failures > 0 && !this.#shares.has(own)) this.#shares.set(own, new FailureShare(nowMs))
    this.#shares.get(own)?.add(more.failures, more.abandoned, more.finished - more.givenUp, nowMs)
    this.#update(own, more, nowMs)
    const streak = this.#current(topic, own, nowMs)
    if (streak === undefined || streak.lastMs - streak.firstMs < FAILING_MS) return undefined
    return { reason: streak.reason, count: streak.messages, sinceMs: streak.firstMs }
  }

  /** Failures that are no error as of the last sample, because they were brief or among successes. */
  mostlyFailing(topic: Topic, own: Channel, nowMs: number): Stall | undefined {
    if (!hasConsumers(own)) return undefined
    const streak = this.#current(topic, own, nowMs)
    // A rate or a long backoff can put the next failure far off.
    if (streak !== undefined && nowMs - streak.firstMs >= FAILING_MS)
      return { reason: 'mostly_failing', count: streak.messages, sinceMs: streak.firstMs }
    return this.#shares.get(own)?.stall
  }

  #current(topic: Topic, own: Channel, nowMs: number): Streak | undefined {
    const streak = this.#streaks.get(own)
    if (streak === undefined || streak.messages < MIN_MESSAGES) return undefined
    const isHeld = topic.own.gate.whyNotDelivering(own.own) === 'timed pause'
    if (isHeld || own.isPaused || topic.isPaused) return undefined
    const { deferredCount, depth } = own.stats()
    const isWaiting = deferredCount > 0 || (depth > 0 && own.settings.rate !== 0)
    const awaitsRetry = streak.messages > streak.dead && isWaiting && hasConsumers(own)
    return nowMs - streak.lastMs < (awaitsRetry ? HISTORY_MS : RECENT_MS) ? streak : undefined
  }

  #update(own: Channel, more: Counters, nowMs: number): void {
    const countsRequeues = own.settings.countRequeues
    // With `count_requeues=no`, the operator says that the requeues so far were no failures.
    if (!countsRequeues && this.#streaks.get(own)?.countsRequeues === true)
      this.#streaks.delete(own)
    // A client that gives up on a message finishes it too.
    if (more.finished > more.givenUp) {
      this.#streaks.delete(own)
      return
    }
    if (more.failures === 0) return
    const streak = this.#streaks.get(own) ?? {
      messages: 0,
      dead: 0,
      countsRequeues,
      firstMs: nowMs,
      lastMs: nowMs,
      reason: 'failing',
    }
    streak.messages += more.failedMessages
    streak.dead += more.dead
    streak.lastMs = nowMs
    streak.reason = reasonOf(more)
    this.#streaks.set(own, streak)
  }

  #increase(topic: Topic, own: Channel): Counters {
    const more = {
      finished: 0,
      givenUp: 0,
      failures: 0,
      failedMessages: 0,
      dead: 0,
      timedOut: 0,
      abandoned: 0,
    }
    for (const part of topic.parts) {
      const channel = part.channels.get(own.name)
      if (channel === undefined) continue
      const { counts } = channel.depth
      const seen = this.#seen.get(channel) ?? ({} as Counters)
      for (const name of COUNTERS) {
        more[name] += counts[name] - (seen[name] ?? 0)
        seen[name] = counts[name]
      }
      this.#seen.set(channel, seen)
    }
    return more
  }
}

/** On this node, or on another that fetches from it. */
function hasConsumers({ subscribers, logs }: Channel): boolean {
  return subscribers.length > 0 || logs.some((log) => (log.remoteConsumers?.summary.count ?? 0) > 0)
}

function reasonOf({ timedOut, abandoned, failures }: Counters): StallReason {
  if (2 * timedOut > failures) return 'unanswered'
  return 2 * abandoned > failures ? 'disconnecting' : 'failing'
}
