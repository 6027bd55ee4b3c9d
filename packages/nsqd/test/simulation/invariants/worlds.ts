import { type Channel, deadTopicName } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { ChannelTruth, TopicPlace } from '../truth/places.ts'
import { isThere } from '../truth/limits.ts'
import type { World } from '../world/world.ts'

const KEPT = 'kept' as ChannelName

/** The invariants for an idle nsqd, which has nothing to do until time passes. Each returns a violation, if any. */
export const OF_CALM_WORLDS: Readonly<Record<string, (world: World) => string | undefined>> = {
  'published = waiting + in flight + deferred + settled': (world) =>
    ofChannels(world, (channel, place, truth) => {
      const held = world.machines[0]!.process!.broker.find(place.topic)!.stats().depth
      const count = sizeOf(channel) + held
      let least = 0
      let most = place.countForOthers(channel.name)
      for (const owed of truth.owed.values()) {
        if (isThere(owed, world.truth)) least += 1
        if (owed.may) most += 1
      }
      if (count >= least && (count <= most || truth.isDoubtful)) return undefined
      return `there are ${count} messages instead of ${least === most ? least : `${least} to ${most}`}`
    }),

  'a message is in its channel or among the dead letters': (world) =>
    ofChannels(world, (channel, { topic }, truth) => {
      if (!world.truth.isClean || truth.isDoubtful) return undefined
      const { broker } = world.machines[0]!.process!
      const kept = broker.find(deadTopicName(topic, channel.name)!)?.channels.get(KEPT)
      if (kept === undefined) return undefined
      let most = 0
      for (const { may, isExhausted, earlierDeaths } of truth.owed.values()) {
        most += earlierDeaths + (may || isExhausted ? 1 : 0)
      }
      const [owed, dead] = [sizeOf(channel), sizeOf(kept)]
      if (owed + dead <= most) return undefined
      return `there are ${owed} messages and ${dead} dead letters of only ${most}`
    }),

  'only what a connected client holds is in flight': (world) =>
    ofChannels(world, (channel, _, truth) => {
      let least = 0
      let most = 0
      for (const { holder, deadlineMs } of truth.owed.values()) {
        if (holder === undefined) continue
        most += 1
        if (deadlineMs > world.nowMs) least += 1
      }
      const { inFlightCount } = channel.stats()
      if (inFlightCount >= least && inFlightCount <= most) return undefined
      return `there are ${inFlightCount} in flight instead of ${least === most ? least : `${least} to ${most}`}`
    }),

  'no message waits for a subscriber that has room': (world) =>
    ofChannels(world, (channel) => {
      const { depth, inFlightCount, deferredCount } = channel.stats()
      const isServed = channel.subscribers.some((subscriber) => subscriber.room() > 0)
      // Messages may be waiting for the rate limit, or for the disk to accept dead letters.
      if (channel.settings.rate > 0 || channel.settings.maxAttempts > 0) return undefined
      // Others may wait for one with the same key.
      const isOrdered = channel.settings.orderBy !== 'off'
      if (isOrdered && inFlightCount + deferredCount > 0) return undefined
      return depth > 0 && isServed && !channel.isPaused ? `${depth} messages wait` : undefined
    }),
}

/** How many messages a channel has not settled. */
function sizeOf(channel: Channel): number {
  const { depth, inFlightCount, deferredCount } = channel.stats()
  return depth + inFlightCount + deferredCount
}

function ofChannels(
  world: World,
  check: (channel: Channel, place: TopicPlace, truth: ChannelTruth) => string | undefined,
): string | undefined {
  // With several nodes a message may be at two of them for a while.
  if (world.replicaStreams !== undefined) return undefined
  const broker = world.machines[0]!.process?.broker
  for (const place of world.truth.places) {
    for (const channel of broker?.find(place.topic)?.channels.values() ?? []) {
      const problem = check(channel, place, world.truth.channel(place.topic, channel.name))
      if (problem !== undefined) return `${place.topic}/${channel.name}: ${problem}`
    }
  }
  return undefined
}
