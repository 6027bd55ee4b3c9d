// The columns of nsq_stat: as NSQ's prints them, as JSON, and as a table on the terminal.

import { type Colour, type Painter, plain } from '@tsq/daemon/command'

import type { Metrics } from './metrics.ts'

export const HEADER = [
  '------rate------+----------------depth----------------+--------------metadata---------------',
  'ingress  egress |   total     mem    disk inflt   def |     req     t-o         msgs clients',
] as const

const BAR = ' |'

interface Column {
  readonly width: number
  /** Printed before the column, next to a space. */
  readonly bar?: string
  readonly value: (metrics: Metrics) => number
  /** The column's colour on a terminal, if it has one. */
  readonly paint?: (metrics: Metrics) => Colour | undefined
}

const columns: readonly Column[] = [
  { width: 7, value: ({ ingress }) => ingress },
  {
    width: 7,
    value: ({ egress }) => egress,
    paint: ({ egress }) => (egress > 0 ? 'green' : undefined),
  },
  { width: 7, bar: BAR, value: ({ now }) => now.depth, paint: paintDepth },
  { width: 7, value: ({ now }) => now.memory_depth },
  { width: 7, value: ({ now }) => now.backend_depth },
  { width: 5, value: ({ now }) => now.in_flight_count },
  { width: 5, value: ({ now }) => now.deferred_count },
  {
    width: 7,
    bar: BAR,
    value: ({ now }) => now.requeue_count,
    paint: ({ newRequeues }) => (newRequeues > 0 ? 'yellow' : undefined),
  },
  {
    width: 7,
    value: ({ now }) => now.timeout_count,
    paint: ({ newTimeouts }) => (newTimeouts > 0 ? 'red' : undefined),
  },
  { width: 12, value: ({ now }) => now.message_count },
  {
    width: 7,
    value: ({ now }) => now.client_count,
    paint: ({ now }) => (now.client_count === 0 && now.depth > 0 ? 'red' : undefined),
  },
]

/** A backlog is yellow, or red while it grows. */
function paintDepth({ now, ingress, egress }: Metrics): Colour | undefined {
  if (now.depth === 0) return undefined
  return ingress > egress ? 'red' : 'yellow'
}

/** One line of metrics, under {@link HEADER}. */
export function row(metrics: Metrics, paint: Painter = plain): string {
  return columns
    .map((column, index) => {
      const text = String(column.value(metrics)).padStart(column.width)
      const painted = paint(text, column.paint?.(metrics))
      return `${index === 0 ? '' : `${column.bar ?? ''} `}${painted}`
    })
    .join('')
}

/** One line of JSON, with the names of nsqd's own statistics. */
export function jsonLine(time: Date, total: Metrics, nodes: readonly Metrics[]): string {
  const { topic_name: topic, channel_name: channel } = total.now
  return JSON.stringify({
    time: time.toISOString(),
    topic,
    channel,
    ...jsonOf(total),
    nodes: nodes.map((metrics) => ({ node: metrics.now.node, ...jsonOf(metrics) })),
  })
}

function jsonOf({ ingress, egress, now }: Metrics) {
  return {
    ingress,
    egress,
    depth: now.depth,
    memory_depth: now.memory_depth,
    backend_depth: now.backend_depth,
    in_flight_count: now.in_flight_count,
    deferred_count: now.deferred_count,
    requeue_count: now.requeue_count,
    timeout_count: now.timeout_count,
    message_count: now.message_count,
    client_count: now.client_count,
    paused: now.paused,
  }
}
