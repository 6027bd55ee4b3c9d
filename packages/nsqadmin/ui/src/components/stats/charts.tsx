// The charts of the cluster, a topic, a channel or a node, over the last hour or day.

import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { Suspense, useMemo } from 'react'
import { Chart, type ChartProps, Notice, Panel, Segments } from '@tsq/ui'
import { formatCompact, formatCount, formatDuration, formatRate } from '@tsq/ui/format'
import styles from '@tsq/ui/chart.module.css'

import type { History } from '../../../../src/api.ts'
import { historyQuery, type HistoryOf, type HistoryRange } from '../../api/queries.ts'
import {
  firstShown,
  latencyLines,
  messageLines,
  rateLines,
  timesOf,
} from '../../lib/stats/chart-data.ts'
import { queueWord } from '../../lib/jobs.ts'
import { useParams } from '../../state/location.ts'
import { Warnings, errorText } from '../ui.tsx'

const RANGES = [
  { value: '1h', label: '1 hour' },
  { value: '24h', label: '24 hours' },
] as const

const milliseconds = (value: number): string => formatDuration(value * 1e6)

export function Charts({
  of,
  isQueue = false,
}: {
  readonly of: HistoryOf
  readonly isQueue?: boolean
}) {
  const [params, change] = useParams()
  const range: HistoryRange = params.get('range') === '24h' ? '24h' : '1h'
  const { data, error } = useQuery({
    ...historyQuery(of, range),
    placeholderData: keepPreviousData,
  })
  return (
    <Panel
      title="History"
      aside={
        <Segments
          label="Range of the charts"
          value={range}
          choices={RANGES}
          onChoose={(next) => change({ range: next === '1h' ? undefined : next })}
        />
      }
    >
      {error === null ? undefined : <Notice tone="bad">{errorText(error)}</Notice>}
      <Warnings message={data?.message} />
      {data === undefined ? (
        <div className={styles['canvas']} />
      ) : (
        <HistoryCharts history={data} isQueue={isQueue} />
      )}
    </Panel>
  )
}

function HistoryCharts({
  history,
  isQueue,
}: {
  readonly history: History
  readonly isQueue: boolean
}) {
  const charts = useMemo(() => {
    const first = firstShown(history)
    const times = timesOf(history, history.depth.length).slice(first)
    const all: Omit<ChartProps, 'times'>[] = [
      {
        title: 'Messages',
        lines: messageLines(history),
        format: formatCount,
        formatAxis: formatCompact,
        isWhole: true,
      },
      {
        title: 'Messages per second',
        lines: rateLines(history),
        format: formatRate,
        formatAxis: (rate) => (rate < 10 ? formatRate(rate) : formatCompact(rate)),
      },
    ]
    const latencies = latencyLines(history)
    if (latencies.length > 0) {
      const format = milliseconds
      all.push({ title: 'End-to-end latency', lines: latencies, format, formatAxis: format })
    }
    const worded = (label: string): string => (isQueue ? queueWord(label) : label)
    return all.map(({ lines, ...chart }) => ({
      ...chart,
      title: worded(chart.title),
      times,
      lines: lines.map((line) => ({
        ...line,
        label: worded(line.label),
        values: line.values.slice(first),
      })),
    }))
  }, [history, isQueue])
  return (
    <div className={styles['charts']}>
      <Suspense fallback={<div className={styles['canvas']} />}>
        {charts.map((chart) => (
          <Chart key={chart.title} {...chart} />
        ))}
      </Suspense>
    </div>
  )
}
