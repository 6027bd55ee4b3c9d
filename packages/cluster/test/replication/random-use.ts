import { ManualClock } from '@tsq/broker'
import { Consumer, type MemoryBroker } from '@tsq/broker/testing'
import type { ChannelName } from '@tsq/protocol'
import type { Random } from '@tsq/testing'

import { LONGEST_DELAY_MS } from './pending.ts'

/** A clock on which waiting takes no time. */
export function impatientClock(): ManualClock {
  const clock = new ManualClock()
  clock.soon = (run) => setImmediate(run)
  clock.after = (_, run) => {
    setImmediate(run)
    return () => undefined
  }
  return clock
}

/** Performs random client and operator actions. */
export function doSomething(broker: MemoryBroker, random: Random): void {
  const name = random.pick(['a', 'B', 'c.d'])
  const channelName = random.pick(['x', 'Y', 'z']) as ChannelName
  const topic = broker.topic(name)
  const channel = topic.channels.get(channelName)
  const body = (): string => String(random.below(1e6)).repeat(random.pick([1, 1, 5, 100]))
  random.weighted<() => unknown>([
    [8, () => broker.publish(name, body())],
    [2, () => broker.publish(name, body(), random.pick([0, LONGEST_DELAY_MS]), { a: body() })],
    [4, () => broker.publishMany(name, Array.from({ length: random.between(1, 40) }, body))],
    [2, () => broker.publish(name, body(), random.between(1, LONGEST_DELAY_MS))],
    [2, () => topic.channel(channelName)],
    [1, () => topic.setPaused(random.chance(0.4))],
    [1, () => channel && topic.setChannelPaused(channel, random.chance(0.4))],
    [1, () => topic.changeSettings({ rate: random.pick([null, 1e5, 1e6]) })],
    [1, () => topic.changeSettings({ rate: random.pick([null, 1e5, 1e6]) }, channelName)],
    [0.5, () => topic.empty()],
    [0.5, () => channel && topic.emptyChannel(channel)],
    [0.5, () => topic.deleteChannel(channelName)],
    [0.3, () => broker.delete(name)],
    [4, () => broker.run()],
    [3, () => broker.advance(random.pick([10, 1_100]))],
    [4, () => channel && consume(new Consumer(channel, { readyCount: 20 }), broker, random)],
  ])()
}

function consume(consumer: Consumer, broker: MemoryBroker, random: Random): void {
  broker.run()
  for (const delivery of consumer.take()) {
    if (random.chance(0.7)) consumer.finish(delivery)
    else if (random.chance(0.5)) consumer.requeue(delivery, random.below(LONGEST_DELAY_MS))
  }
  consumer.leave()
}
