import { type Channel, KEPT, type Topic, type TopicPart } from '@tsq/broker'
import type { DiscardReason, DiscardSnapshot, DropCause } from '@tsq/admin/stats'
import { isRecordTopic } from '@tsq/protocol'

import { Run } from './run.ts'

/** A dropped message is counted by its cause. */
type Kind = Exclude<DiscardReason, 'dropped'> | DropCause
type Counts = Partial<Record<Kind, number>>

/** The log reports damage itself. */
const LOGGED: Partial<Record<Kind, string>> = {
  limit: 'dropped by a limit',
  sampling: 'dropped by sampling',
  operator: 'dropped by an operator',
  attempts: 'dropped after their last attempt',
  unreadable: 'no longer in the log',
  expired: 'expired by their ttl',
}

/** Gives a time to the counters of discarded messages, by comparing them with the last sample. */
export class Discards {
  readonly #seen = new WeakMap<Channel | TopicPart, Counts>()
  readonly #runs = new WeakMap<Channel | Topic, Map<Kind, Run>>()

  sample(topic: Topic, nowMs: number): DiscardSnapshot[] {
    const note = (
      source: Channel | TopicPart,
      owner: Channel | Topic,
      kind: Kind,
      total: number,
    ): void => {
      const count = total === 0 ? 0 : this.#increase(source, kind, total)
      if (count <= 0 || !this.#runOf(owner, kind).add(count, nowMs)) return
      const where = owner === topic ? '' : `channel(${owner.name}): `
      if (kind in LOGGED) topic.logger.info(`${where}discarding messages: ${count} ${LOGGED[kind]}`)
    }
    for (const part of topic.parts) {
      note(part, topic, 'limit', part.fanout.droppedCount)
      note(part, topic, 'expired', part.fanout.expiredCount)
      note(part, topic, 'lost', part.log.lostCount)
    }
    const found = this.#recent(topic, '', nowMs)
    for (const channel of topic.channels.values()) {
      // Every record ends this way.
      if (channel.name === KEPT && isRecordTopic(topic.name)) continue
      const stats = channel.stats()
      const { cancelledCount, sampledCount, emptiedCount, unreadableCount } = stats
      const explained = cancelledCount + sampledCount + emptiedCount + unreadableCount
      note(channel, channel, 'limit', stats.droppedCount - explained)
      note(channel, channel, 'sampling', sampledCount)
      note(channel, channel, 'operator', emptiedCount)
      note(channel, channel, 'unreadable', unreadableCount)
      // An ephemeral channel keeps no dead letters.
      if (channel.isEphemeral) note(channel, channel, 'attempts', stats.deadCount)
      note(channel, channel, 'expired', stats.expiredCount)
      found.push(...this.#recent(channel, channel.name, nowMs))
    }
    return found
  }

  #increase(source: Channel | TopicPart, kind: Kind, total: number): number {
    const seen = this.#seen.get(source) ?? {}
    const before = seen[kind] ?? 0
    seen[kind] = total
    this.#seen.set(source, seen)
    return total - before
  }

  #runOf(owner: Channel | Topic, kind: Kind): Run {
    const runs = this.#runs.get(owner) ?? new Map<Kind, Run>()
    const run = runs.get(kind) ?? new Run()
    this.#runs.set(owner, runs.set(kind, run))
    return run
  }

  #recent(owner: Channel | Topic, channel: string, nowMs: number): DiscardSnapshot[] {
    const runs = this.#runs.get(owner)
    if (runs === undefined) return []
    return [...runs]
      .filter(([kind, run]) => kind === 'lost' || run.isRecent(nowMs))
      .map(([kind, run]) => ({ channel, ...reportedAs(kind), ...run.snapshot(nowMs) }))
  }
}

function reportedAs(kind: Kind): { reason: DiscardReason; cause?: DropCause } {
  return kind === 'expired' || kind === 'lost'
    ? { reason: kind }
    : { reason: 'dropped', cause: kind }
}
