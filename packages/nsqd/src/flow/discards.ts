import { type Channel, KEPT, type Topic, type TopicPart } from '@tsq/broker'
import type { DiscardReason, DiscardSnapshot } from '@tsq/admin/stats'
import { isRecordTopic } from '@tsq/protocol'

import { Run } from './run.ts'

type Counts = Partial<Record<DiscardReason, number>>

/** The log reports damage itself. */
const LOGGED: Partial<Record<DiscardReason, string>> = {
  dropped: 'dropped by a depth limit, sampling or an operator, or no longer on disk',
  expired: 'expired by their ttl',
}

/** Gives a time to the counters of discarded messages, by comparing them with the last sample. */
export class Discards {
  readonly #seen = new WeakMap<Channel | TopicPart, Counts>()
  readonly #runs = new WeakMap<Channel | Topic, Map<DiscardReason, Run>>()

  sample(topic: Topic, nowMs: number): DiscardSnapshot[] {
    const note = (
      source: Channel | TopicPart,
      owner: Channel | Topic,
      reason: DiscardReason,
      total: number,
    ): void => {
      const count = total === 0 ? 0 : this.#increase(source, reason, total)
      if (count <= 0 || !this.#runOf(owner, reason).add(count, nowMs)) return
      const where = owner === topic ? '' : `channel(${owner.name}): `
      if (reason in LOGGED)
        topic.logger.info(`${where}discarding messages: ${count} ${LOGGED[reason]}`)
    }
    for (const part of topic.parts) {
      note(part, topic, 'dropped', part.fanout.droppedCount)
      note(part, topic, 'expired', part.fanout.expiredCount)
      note(part, topic, 'lost', part.log.lostCount)
    }
    const found = this.#recent(topic, '', nowMs)
    for (const channel of topic.channels.values()) {
      // Every record ends this way.
      if (channel.name === KEPT && isRecordTopic(topic.name)) continue
      const { droppedCount, cancelledCount, expiredCount, deadCount } = channel.stats()
      // An ephemeral channel keeps no dead letters.
      const failed = channel.isEphemeral ? deadCount : 0
      note(channel, channel, 'dropped', droppedCount - cancelledCount + failed)
      note(channel, channel, 'expired', expiredCount)
      found.push(...this.#recent(channel, channel.name, nowMs))
    }
    return found
  }

  #increase(source: Channel | TopicPart, reason: DiscardReason, total: number): number {
    const seen = this.#seen.get(source) ?? {}
    const before = seen[reason] ?? 0
    seen[reason] = total
    this.#seen.set(source, seen)
    return total - before
  }

  #runOf(owner: Channel | Topic, reason: DiscardReason): Run {
    const runs = this.#runs.get(owner) ?? new Map<DiscardReason, Run>()
    const run = runs.get(reason) ?? new Run()
    this.#runs.set(owner, runs.set(reason, run))
    return run
  }

  #recent(owner: Channel | Topic, channel: string, nowMs: number): DiscardSnapshot[] {
    const runs = this.#runs.get(owner)
    if (runs === undefined) return []
    return [...runs]
      .filter(([reason, run]) => reason === 'lost' || run.isRecent(nowMs))
      .map(([reason, run]) => ({ channel, reason, ...run.snapshot(nowMs) }))
  }
}
