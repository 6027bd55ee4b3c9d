import type { ChannelLog, Topic } from '@tsq/broker'
import type { StallReason, StallSnapshot } from '@tsq/admin/stats'
import type { ChannelName } from '@tsq/protocol'

import { BacklogWatch, MIN_STALL_MS, type Stall } from './backlog-watch.ts'
import { FailureStreaks } from './failure-streak.ts'
import { Growth } from './growth.ts'

const FAILURES = ['failing', 'unanswered', 'disconnecting', 'retrying'] as const
/** What a backlog shows of a channel whose messages all fail. */
const SYMPTOMS_OF_FAILURE = new Set<StallReason>([
  ...FAILURES,
  'busy',
  'busy_key',
  'falling_behind',
  'one_per_key',
])

/** Finds the messages that do not move. Each log is watched on its own, so that a busy partition cannot hide a stalled one. */
export class Stalls {
  readonly #watches = new WeakMap<ChannelLog, BacklogWatch>()
  readonly #streaks = new FailureStreaks()
  readonly #withheld = new WeakMap<Topic, Stall & { readonly growth: Growth }>()

  sample(topic: Topic, nowMs: number): StallSnapshot[] {
    const found = new Map<string, StallSnapshot>()
    const add = (channel: string, stall: Stall | undefined, growingSinceMs = nowMs): void => {
      if (stall === undefined) return
      const { reason, cause, count, sinceMs } = stall
      const key = `${channel} ${cause ?? reason}`
      const other = found.get(key)
      const ms = Math.max(Math.round(nowMs - sinceMs), other?.stalled_ms ?? 0)
      const growingMs = Math.max(Math.round(nowMs - growingSinceMs), other?.growing_ms ?? 0)
      found.set(key, {
        channel,
        reason,
        ...(cause && { cause }),
        ...((stall.isKeyFailing === true || other?.key_failing === true) && { key_failing: true }),
        count: count + (other?.count ?? 0),
        stalled_ms: ms,
        ...(growingMs > 0 && { growing_ms: growingMs }),
      })
    }
    const backingOff = new Set<string>()
    const unstored = new Map<string, number>()
    add('', this.#ofTopic(topic, nowMs), this.#withheld.get(topic)?.growth.sinceMs)
    for (const part of topic.parts) {
      for (const log of part.channels.values()) {
        const channel = topic.channels.get(log.name)
        if (channel === undefined || log.pendingCount === 0) {
          this.#watches.delete(log)
          continue
        }
        const watch = this.#watches.get(log) ?? new BacklogWatch(part, log, nowMs)
        this.#watches.set(log, watch)
        add(log.name, watch.sample(channel, nowMs), watch.growingSinceMs)
        if (watch.backsOff(nowMs)) backingOff.add(log.name)
        const { unstoredCount } = log.admin
        if (unstoredCount > 0) unstored.set(log.name, unstoredCount + (unstored.get(log.name) ?? 0))
      }
    }
    for (const channel of topic.channels.values()) {
      const streak = this.#streaks.sample(topic, channel, nowMs)
      if (streak === undefined) {
        const isExplained = FAILURES.some((reason) => found.has(`${channel.name} ${reason}`))
        if (!isExplained) add(channel.name, this.#streaks.mostlyFailing(topic, channel, nowMs))
        continue
      }
      for (const reason of SYMPTOMS_OF_FAILURE) found.delete(`${channel.name} ${reason}`)
      // A client that backs off tries only a few messages, while the others wait.
      add(channel.name, { ...streak, count: Math.max(streak.count, channel.stats().depth) })
    }
    if (found.size === 0) return []
    return Array.from(found.values(), (stall) => ({
      ...stall,
      ...(stall.reason === 'rate' && {
        set_by: topic.settings.originOf('rate', stall.channel as ChannelName).setBy,
      }),
      ...(backingOff.has(stall.channel) && { backs_off: true }),
      ...(unstored.has(stall.channel) && { unstored: unstored.get(stall.channel)! }),
    }))
  }

  /** Messages that no channel has been given. */
  #ofTopic(topic: Topic, nowMs: number): Stall | undefined {
    const reason = whyWithheld(topic)
    const count = reason === undefined ? 0 : topic.stats().depth
    if (reason === undefined || count === 0) {
      this.#withheld.delete(topic)
      return undefined
    }
    const last = this.#withheld.get(topic)
    const growth = last?.growth ?? new Growth(count, nowMs)
    growth.add(count, nowMs)
    const stall = { reason, count, growth, sinceMs: last?.reason === reason ? last.sinceMs : nowMs }
    this.#withheld.set(topic, stall)
    return nowMs - stall.sinceMs >= MIN_STALL_MS ? stall : undefined
  }
}

function whyWithheld(topic: Topic): StallReason | undefined {
  if (topic.isPaused) return 'paused'
  if (topic.isUnclaimed) return 'no_channel'
  return topic.parts.some(({ fanout }) => fanout.isSuspended) ? 'new_channels' : undefined
}
