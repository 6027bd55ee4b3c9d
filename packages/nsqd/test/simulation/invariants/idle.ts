import { type Channel, deadTopicName } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import { countUnfinished } from '../../../src/unfinished.ts'
import type { ChannelModel, TopicModel } from '../model/topics.ts'
import { mustBePresent } from '../model/limits.ts'
import type { Simulation } from '../system/simulation.ts'

const KEPT = 'kept' as ChannelName

/** The invariants for an idle nsqd, which has nothing to do until time passes. Each returns a violation, if any. */
export const IDLE_INVARIANTS: Readonly<Record<string, (sim: Simulation) => string | undefined>> = {
  'published = waiting + in flight + deferred + settled': (sim) =>
    ofChannels(sim, (channel, topicModel, model) => {
      const held = sim.machines[0].process!.broker.find(topicModel.topic)!.stats().depth
      const count = countUnfinished(channel) + held
      let min = 0
      let max = topicModel.countForOthers(channel.name) + unsyncedDeadLetters(sim, model)
      for (const tracked of model.tracked.values()) {
        if (mustBePresent(tracked, sim.model)) min += 1
        if (tracked.isAllowed) max += 1
      }
      if (count >= min && (count <= max || model.mayHaveExtraMessages)) return undefined
      return `there are ${count} messages instead of ${min === max ? min : `${min} to ${max}`}`
    }),

  'a message is in its channel or among the dead letters': (sim) =>
    ofChannels(sim, (channel, { topic }, model) => {
      if (!sim.model.isClean || model.mayHaveExtraMessages) return undefined
      const { broker } = sim.machines[0].process!
      const kept = broker.find(deadTopicName(topic, channel.name)!)?.channels.get(KEPT)
      if (kept === undefined) return undefined
      let max = unsyncedDeadLetters(sim, model)
      for (const { isAllowed, isExhausted, earlierDeadLetters } of model.tracked.values()) {
        max += earlierDeadLetters + (isAllowed || isExhausted ? 1 : 0)
      }
      const [tracked, dead] = [countUnfinished(channel), countUnfinished(kept)]
      if (tracked + dead <= max) return undefined
      return `there are ${tracked} messages and ${dead} dead letters of only ${max}`
    }),

  'only messages that a connected client holds are in flight': (sim) =>
    ofChannels(sim, (channel, _, model) => {
      let min = 0
      let max = 0
      for (const { holder, deadlineMs } of model.tracked.values()) {
        if (holder === undefined) continue
        max += 1
        if (deadlineMs > sim.nowMs) min += 1
      }
      const { inFlightCount } = channel.stats()
      if (inFlightCount >= min && inFlightCount <= max) return undefined
      return `there are ${inFlightCount} in flight instead of ${min === max ? min : `${min} to ${max}`}`
    }),

  'no message waits for a subscriber that has room': (sim) =>
    ofChannels(sim, (channel) => {
      const { depth, inFlightCount, deferredCount } = channel.stats()
      const isServed = channel.subscribers.some((subscriber) => subscriber.room() > 0)
      // Messages may be waiting for the rate limit, or for the disk to accept dead letters.
      if (channel.settings.rate !== 0 || channel.settings.maxAttempts > 0) return undefined
      // Others may wait for one with the same key.
      const isOrdered = channel.settings.orderBy !== 'off'
      if (isOrdered && inFlightCount + deferredCount > 0) return undefined
      return depth > 0 && isServed && !channel.isPaused ? `${depth} messages wait` : undefined
    }),
}

/** With `--ack-after=fsync`, a message stays in its channel until its dead letter is synced. */
function unsyncedDeadLetters(sim: Simulation, { topic, name }: ChannelModel): number {
  const dead = deadTopicName(topic, name)
  const log = dead && sim.machines[0].process!.broker.find(dead)?.own.log
  return log?.countBetween(log.ackedSequence, log.committedSequence) ?? 0
}

function ofChannels(
  sim: Simulation,
  check: (channel: Channel, topicModel: TopicModel, model: ChannelModel) => string | undefined,
): string | undefined {
  const broker = sim.machines[0].process?.broker
  for (const topicModel of sim.model.topics) {
    for (const channel of broker?.find(topicModel.topic)?.channels.values() ?? []) {
      const problem = check(channel, topicModel, sim.model.channel(topicModel.topic, channel.name))
      if (problem !== undefined) return `${topicModel.topic}/${channel.name}: ${problem}`
    }
  }
  return undefined
}
