import { createHash } from 'node:crypto'

import { decodeState, type Topic } from '@tsq/broker'
import { Consumer, type MemoryBroker } from '@tsq/broker/testing'
import { type ChannelName, readSequenceBits } from '@tsq/protocol'

/** The longest time that a message is deferred in these tests. */
export const LONGEST_DELAY_MS = 20_000

/**
 * A broker's whole backlog, in channels and in topics without one. The broker cannot be used afterwards.
 *
 * @param isCounted other messages are left out.
 */
export function allPending(
  broker: MemoryBroker,
  isCounted: (epoch: number, sequence: number) => boolean = () => true,
): unknown {
  return broker.list().map((topic) => ({
    name: topic.name,
    epoch: topic.own.epoch,
    version: decodeState(topic.own.saver.encodedState())!.version,
    isPaused: topic.isPaused,
    settings: topic.settings.encode().toString(),
    channels: channelsOf(topic).map(({ name, isPaused }) => ({ name, isPaused })),
    pending: pendingOf(broker, topic, (sequence) => isCounted(topic.own.epoch, sequence)),
  }))
}

function channelsOf(topic: Topic): { name: ChannelName; isPaused: boolean }[] {
  return [...topic.channels.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

function pendingOf(
  broker: MemoryBroker,
  topic: Topic,
  isCounted: (sequence: number) => boolean,
): unknown {
  if (topic.channels.size === 0) topic.channel('first' as ChannelName)
  topic.setPaused(false)
  return channelsOf(topic).map(({ name }) => {
    const channel = topic.channel(name)
    channel.setPaused(false)
    const consumer = new Consumer(channel, { takesHeaders: true })
    broker.run()
    const counts = ({ id }: Consumer['newest']): boolean =>
      isCounted(readSequenceBits(Buffer.from(id), 0, topic.own.idPrefixes[0]!))
    const now = consumer.take().filter(counts)
    broker.advance(LONGEST_DELAY_MS)
    return { name, now: linesOf(now), later: linesOf(consumer.take().filter(counts)) }
  })
}

/** Sorted by id, since messages with the same due time arrive in any order. */
function linesOf(deliveries: readonly Consumer['newest'][]): string[] {
  return deliveries
    .map(({ id, attempts, timestampNs, headers = '', body }) => {
      const hash = createHash('sha1')
        .update(headers + body)
        .digest('hex')
        .slice(0, 8)
      return `${id} ${attempts} ${timestampNs} ${body.length} ${hash}`
    })
    .toSorted()
}
