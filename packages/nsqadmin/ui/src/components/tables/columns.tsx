// Columns that several tables share.

import type { ChannelStats, ClientStats, Latency, TopicStats } from '@tsq/admin'
import { Badge, type Tone } from '@tsq/ui'
import { formatCount, formatDuration, formatRate, percentile } from '@tsq/ui/format'

import type { Lag } from '../../../../src/api.ts'
import { clientAttributes, clientName, locality } from '../../lib/stats/clients.ts'
import { deliveryShares } from '../../lib/stats/delivery.ts'
import { formatWait, trendOf, trendText } from '../../lib/stats/lag.ts'
import { latencyAt, quantilesOf } from '../../lib/stats/percentiles.ts'
import { nodePath } from '../../lib/routes.ts'
import styles from './columns.module.css'
import type { Column } from './table.tsx'
import { Link } from '../ui.tsx'

/** A column of whole numbers. */
export function countColumn<Row>(
  id: string,
  label: string,
  valueOf: (row: Row) => number,
  more: Partial<Column<Row>> = {},
): Column<Row> {
  return {
    id,
    label,
    isNumber: true,
    sortBy: valueOf,
    cell: (row) => formatCount(valueOf(row)),
    ...more,
  }
}

/** A column of rates per second; a dash where one is not known yet. */
export function rateColumn<Row>(
  id: string,
  label: string,
  valueOf: (row: Row) => number | undefined,
  more: Partial<Column<Row>> = {},
): Column<Row> {
  return {
    id,
    label,
    isNumber: true,
    sortBy: (row) => valueOf(row) ?? -1,
    cell: (row) => rateText(valueOf(row)),
    ...more,
  }
}

export function rateText(rate: number | undefined): string {
  return rate === undefined ? '–' : formatRate(rate)
}

type Depths = Pick<TopicStats, 'depth' | 'memory_depth' | 'backend_depth'>

/** The deepest queue among a topic and its channels. */
export function fullestOf(topic: TopicStats): Depths {
  const queues: readonly Depths[] = [topic, ...(topic.channels ?? [])]
  return queues.reduce((fullest, queue) => (queue.depth > fullest.depth ? queue : fullest))
}

/** Columns for the depth and for its split between memory and disk. */
export function depthColumns<Row>(
  depthsOf: (row: Row) => Depths,
  total?: Depths,
  band?: string,
): Column<Row>[] {
  return [
    countColumn('depth', 'Depth', (row) => depthsOf(row).depth, {
      total: total && formatCount(total.depth),
      band,
    }),
    {
      id: 'memory',
      label: 'Memory + Disk only',
      title:
        "How much of the depth is in memory, and how much is not. tsq's nsqd has all of it on disk.",
      isNumber: true,
      sortBy: (row) => depthsOf(row).backend_depth,
      cell: (row) => memoryAndDisk(depthsOf(row)),
      total: total && memoryAndDisk(total),
      band,
    },
  ]
}

function memoryAndDisk({ memory_depth, backend_depth }: Depths): string {
  return `${formatCount(memory_depth)} + ${formatCount(backend_depth)}`
}

const TREND_TONES = { growing: 'warn', draining: 'good', steady: 'plain' } as const

/** The age of the oldest message, and the queue's trend or time to drain. */
export function lagColumn<Row>(lagOf: (row: Row) => Lag | undefined): Column<Row> {
  return {
    id: 'lag',
    label: 'Lag',
    title: 'How long the oldest message has waited, and whether the backlog is growing',
    sortBy: (row) => lagOf(row)?.oldest_ms ?? -1,
    cell: (row) => <LagText lag={lagOf(row)} />,
  }
}

function LagText({ lag }: { readonly lag: Lag | undefined }) {
  if (lag === undefined || lag.oldest_ms === 0) return '–'
  const trend = trendText(lag)
  return (
    <>
      {lag.oldest_ms === null ? undefined : formatWait(lag.oldest_ms)}{' '}
      {trend === '' ? undefined : <Badge tone={TREND_TONES[trendOf(lag)]}>{trend}</Badge>}
    </>
  )
}

/** One column per percentile that any row has, under a common header. `total` covers all rows. */
export function latencyColumns<Row>(
  rows: readonly Row[],
  latencyOf: (row: Row) => Latency | null | undefined,
  total?: Latency | null,
): Column<Row>[] {
  return quantilesOf([...rows.map(latencyOf), total]).map((quantile) => ({
    id: `p${percentile(quantile)}`,
    label: `${percentile(quantile)}th`,
    head: (
      <>
        {percentile(quantile)}
        <sup>th</sup>
      </>
    ),
    band: 'E2E Processing Latency',
    isNumber: true,
    sortBy: (row) => latencyAt(latencyOf(row), quantile)?.average ?? -1,
    cell: (row) => <LatencyCell latency={latencyOf(row)} quantile={quantile} />,
    total: <LatencyCell latency={total} quantile={quantile} />,
  }))
}

interface LatencyCellProps {
  readonly latency: Latency | null | undefined
  readonly quantile: number
}

function LatencyCell({ latency, quantile }: LatencyCellProps) {
  const found = latencyAt(latency, quantile)
  if (found === undefined) return '–'
  const title = `min ${formatDuration(found.min)}, max ${formatDuration(found.max)}`
  return <span title={title}>{formatDuration(found.average)}</span>
}

const DELIVERY_COLORS = {
  zone: styles['zone'],
  region: styles['region'],
  global: styles['global'],
} as const

/** A bar of zone-local, region-local and global deliveries, with the percentages as its tooltip and label. */
export function DeliveryBar({ channel }: { readonly channel: ChannelStats }) {
  const shares = deliveryShares(channel)
  if (shares.length === 0) return '–'
  const words = shares.map(({ label, percent }) => `${label} ${percent.toFixed(1)}%`).join(', ')
  return (
    <span className={styles['bar']} role="img" aria-label={words} title={words}>
      {shares.map(({ kind, percent }) => (
        <span key={kind} className={DELIVERY_COLORS[kind]} style={{ width: `${percent}%` }} />
      ))}
    </span>
  )
}

const CLIENT_TONES = { zone: 'good', region: 'warn', global: 'plain' } as const

export function clientTone(client: ClientStats): Tone {
  return CLIENT_TONES[locality(client)]
}

export function clientKey(client: ClientStats): string {
  return `${client.node} ${client.remote_address} ${client.client_id}`
}

/** @param withNode whether to show each client's node. */
export function clientColumns(withNode: boolean): Column<ClientStats>[] {
  const node: Column<ClientStats> = {
    id: 'node',
    label: 'Node',
    sortBy: (client) => client.node,
    cell: (client) => <Link to={nodePath(client.node)}>{client.node}</Link>,
  }
  return [
    {
      id: 'client',
      label: 'Client Host',
      sortBy: clientName,
      cell: (client) => <span title={client.remote_address}>{clientName(client)}</span>,
    },
    {
      id: 'agent',
      label: 'User-Agent',
      sortBy: (client) => client.user_agent,
      cell: (client) => client.user_agent,
    },
    {
      id: 'attributes',
      label: 'Attributes',
      cell: (client) => <Attributes client={client} />,
    },
    ...(withNode ? [node] : []),
    countColumn('in-flight', 'In-Flight', (client) => client.in_flight_count),
    countColumn('ready', 'Ready Count', (client) => client.ready_count),
    countColumn('finished', 'Finished', (client) => client.finish_count),
    countColumn('requeued', 'Requeued', (client) => client.requeue_count),
    countColumn('messages', 'Messages', (client) => client.message_count),
    {
      id: 'connected',
      label: 'Connected',
      isNumber: true,
      sortBy: (client) => client.connected,
      cell: (client) => formatDuration(client.connected),
    },
  ]
}

function Attributes({ client }: { readonly client: ClientStats }) {
  return (
    <span className={styles['attributes']}>
      {clientAttributes(client).map(({ text, title, link }) => (
        <Badge key={`${text} ${title}`} title={title}>
          {link === undefined ? (
            text
          ) : (
            <a href={link} rel="noreferrer" target="_blank">
              {text}
            </a>
          )}
        </Badge>
      ))}
    </span>
  )
}
