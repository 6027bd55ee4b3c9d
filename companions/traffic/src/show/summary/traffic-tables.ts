// What `summary` and `top` show of a topic, a channel, a client.

import type { Column } from '@tsq/daemon/command'

import type { ChannelStats, ClientStats, TopicStats } from '../../measure/stats.ts'
import type { Durations } from '../../measure/durations.ts'
import type { Traffic } from '../../measure/traffic.ts'
import { safe } from '../safe-text.ts'
import { counted, duration, size, whole } from '../units.ts'

/** @param seconds the interval for per-second rates; 1 for totals */
export function topicColumns(seconds = 1): Column<TopicStats>[] {
  const count = (value: number): string => whole(value / seconds)
  return [
    { name: 'topic', isText: true, of: ({ topic }) => safe(topic) },
    { name: 'messages', of: ({ messages }) => count(messages) },
    { name: 'publishes', of: ({ publishes }) => count(publishes) },
    { name: 'bytes', of: ({ bytes }) => size(Math.round(bytes / seconds)) },
    { name: 'refused', of: ({ refused }) => count(refused) },
    ...quantiles<TopicStats>('OK', ({ okLatency }) => okLatency),
  ]
}

export function channelColumns(seconds = 1): Column<ChannelStats>[] {
  const count = (value: number): string => whole(value / seconds)
  return [
    { name: 'channel', isText: true, of: (one) => safe(`${one.topic}/${one.channel}`) },
    { name: 'delivered', of: ({ delivered }) => count(delivered) },
    { name: 'again', of: ({ redelivered }) => count(redelivered) },
    { name: 'FIN', of: ({ finished }) => count(finished) },
    { name: 'REQ', of: ({ requeued }) => count(requeued) },
    { name: 'timeouts', of: ({ timedOut }) => count(timedOut) },
    { name: 'in flight', of: ({ maxInFlight }) => whole(maxInFlight) },
    { name: 'RDY full', of: ({ ready }) => percent(ready.shares().full) },
    ...quantiles<ChannelStats>('FIN', ({ finish }) => finish),
    ...quantiles<ChannelStats>('age', ({ age }) => age),
  ]
}

export function clientColumns(): Column<ClientStats>[] {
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
export function topicsOf({ topics }: Traffic): TopicStats[] {
  return [...topics.values()].toSorted((a, b) => b.messages - a.messages)
}

export function channelsOf({ channels }: Traffic): ChannelStats[] {
  return [...channels.values()].toSorted((a, b) => b.delivered - a.delivered)
}

export function clientsOf({ clients }: Traffic): ClientStats[] {
  // A connection counts for an unnamed client until its IDENTIFY, which can leave that client empty.
  const known = [...clients.values()].filter(({ connections }) => connections > 0)
  return known.toSorted((a, b) => workOf(b) - workOf(a))
}

function workOf({ published, delivered, errors }: ClientStats): number {
  return published + delivered + errors
}

/** Describes the traffic that the statistics miss; empty if they are complete. */
export function describeLosses(
  { missingBytes, skippedBytes }: Traffic,
  lostPackets: number,
): string {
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
