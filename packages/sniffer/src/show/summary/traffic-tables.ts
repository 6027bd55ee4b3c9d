// What `summary` and `top` show of a topic, a channel, a client.

import type { Column } from '@tsq/daemon/command'

import type { ChannelFigures, ClientFigures, TopicFigures } from '../../measure/figures.ts'
import type { Durations } from '../../measure/durations.ts'
import type { Traffic } from '../../measure/traffic.ts'
import { safe } from '../safe-text.ts'
import { counted, duration, size, whole } from '../units.ts'

/** @param seconds 1 for what happened in all, else the time it happened in */
export function topicColumns(seconds = 1): Column<TopicFigures>[] {
  const count = (value: number): string => whole(value / seconds)
  return [
    { name: 'topic', isText: true, of: ({ topic }) => safe(topic) },
    { name: 'messages', of: ({ messages }) => count(messages) },
    { name: 'publishes', of: ({ publishes }) => count(publishes) },
    { name: 'bytes', of: ({ bytes }) => size(Math.round(bytes / seconds)) },
    { name: 'refused', of: ({ refused }) => count(refused) },
    ...quantiles<TopicFigures>('OK', ({ answer }) => answer),
  ]
}

export function channelColumns(seconds = 1): Column<ChannelFigures>[] {
  const count = (value: number): string => whole(value / seconds)
  return [
    { name: 'channel', isText: true, of: (one) => safe(`${one.topic}/${one.channel}`) },
    { name: 'delivered', of: ({ delivered }) => count(delivered) },
    { name: 'again', of: ({ again }) => count(again) },
    { name: 'FIN', of: ({ finished }) => count(finished) },
    { name: 'REQ', of: ({ requeued }) => count(requeued) },
    { name: 'timeouts', of: ({ timedOut }) => count(timedOut) },
    { name: 'in flight', of: ({ mostInFlight }) => whole(mostInFlight) },
    { name: 'RDY full', of: ({ ready }) => percent(ready.shares().full) },
    ...quantiles<ChannelFigures>('FIN', ({ finish }) => finish),
    ...quantiles<ChannelFigures>('age', ({ age }) => age),
  ]
}

export function clientColumns(): Column<ClientFigures>[] {
  return [
    { name: 'client', isText: true, of: ({ name, host }) => safe(`${name} ${host}`.trim()) },
    { name: 'connections', of: ({ connections }) => whole(connections) },
    { name: 'published', of: ({ published }) => whole(published) },
    { name: 'delivered', of: ({ delivered }) => whole(delivered) },
    { name: 'timeouts', of: ({ timedOut }) => whole(timedOut) },
    { name: 'errors', of: ({ errors }) => whole(errors) },
    { name: 'FIN mean', of: ({ finishSum, finishes }) => duration(finishSum / finishes) },
    { name: 'max', of: ({ finishes, finishMax }) => (finishes > 0 ? duration(finishMax) : '-') },
  ]
}

/** The busiest first. */
export function topicsOf({ topics }: Traffic): TopicFigures[] {
  return [...topics.values()].toSorted((a, b) => b.messages - a.messages)
}

export function channelsOf({ channels }: Traffic): ChannelFigures[] {
  return [...channels.values()].toSorted((a, b) => b.delivered - a.delivered)
}

export function clientsOf({ clients }: Traffic): ClientFigures[] {
  // Every connection counted for a client without a name, until it told its name.
  const known = [...clients.values()].filter(({ connections }) => connections > 0)
  return known.toSorted((a, b) => workOf(b) - workOf(a))
}

function workOf({ published, delivered, errors }: ClientFigures): number {
  return published + delivered + errors
}

/** What the figures lack; empty when they are complete. */
export function wrongWith({ missingBytes, skippedBytes }: Traffic, lostPackets: number): string {
  const parts = [
    lostPackets > 0 && `${counted(lostPackets, 'packet')} lost`,
    missingBytes > 0 && `${size(missingBytes)} not captured`,
    skippedBytes > 0 && `${size(skippedBytes)} skipped`,
  ]
  return parts.filter(Boolean).join(', ')
}

function percent(share: number): string {
  return Number.isNaN(share) ? '-' : `${Math.round(share * 100)} %`
}

function quantiles<Row>(name: string, of: (row: Row) => Durations): Column<Row>[] {
  return [
    { name: `${name} p50`, of: (row) => duration(of(row).quantile(0.5)) },
    { name: 'p99', of: (row) => duration(of(row).quantile(0.99)) },
    { name: 'max', of: (row) => (of(row).count === 0 ? '-' : duration(of(row).max)) },
  ]
}
