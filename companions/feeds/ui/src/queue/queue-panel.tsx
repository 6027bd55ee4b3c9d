import { Suspense, useState } from 'react'
import { Button, Chart, Panel, Tile, Tiles } from '@tsq/ui'
import { formatCompact, formatCount, formatDuration, formatRate } from '@tsq/ui/format'

import type { StatusResponse } from '../../../src/demo/api.ts'
import { sendBurst } from '../queries.ts'
import styles from './queue-panel.module.css'

/** The fan-out rate is averaged over this many seconds. */
const RECENT = 10
const milliseconds = (value: number): string => formatDuration(Math.round(value) * 1e6)

const LINES = [
  { priority: 'high', label: 'Active readers', color: 'publish' },
  { priority: 'low', label: 'All others', color: 'requeue' },
] as const

/** The panel with fan-out throughput, lag and backlog. */
export function QueuePanel({ status }: { readonly status: StatusResponse }) {
  const { times, entries, lagMs, waiting, nsqadmin, rushPosts } = status
  const lag = (priority: 'high' | 'low'): string => {
    const last = lagMs[priority].at(-1)
    return last === undefined ? '–' : milliseconds(last)
  }
  return (
    <Panel title="From a post to its readers" aside={<BurstButton posts={rushPosts} />}>
      <p className={styles['description']}>
        A post is one message in the topic <code>feeds.activities</code>. Jobs in two other topics
        then add it to the feed of each follower: active readers first, then all others. Jobs that a
        crash interrupts are redelivered.
        {nsqadmin === undefined ? undefined : (
          <>
            {' '}
            <a href={nsqadmin}>See the queue at work</a>
          </>
        )}
      </p>
      <div className={styles['tiles']}>
        <Tiles>
          <Tile
            label="Fan-out"
            value={formatRate(mean(entries.high) + mean(entries.low))}
            unit="feed entries a second"
          />
          <Tile label="Lag, active readers" value={lag('high')} />
          <Tile label="Lag, all others" value={lag('low')} />
          <Tile
            label="Waiting in the queue"
            value={waiting === undefined ? '–' : formatCount(waiting)}
            unit="jobs"
          />
        </Tiles>
      </div>
      <div className={styles['charts']}>
        <Suspense fallback={<div className={styles['space']} />}>
          <Chart
            title="Entries per second"
            times={times}
            lines={LINES.map(({ priority, ...line }) => ({ ...line, values: entries[priority] }))}
            format={formatRate}
            formatAxis={formatCompact}
            isWhole
          />
          <Chart
            title="Lag"
            times={times}
            lines={LINES.map(({ priority, ...line }) => ({ ...line, values: lagMs[priority] }))}
            format={milliseconds}
            formatAxis={milliseconds}
          />
        </Suspense>
      </div>
    </Panel>
  )
}

function mean(values: readonly number[]): number {
  const recent = values.slice(-RECENT)
  return recent.reduce((sum, value) => sum + value, 0) / Math.max(1, recent.length)
}

function BurstButton({ posts }: { readonly posts: number }) {
  const [isOn, setIsOn] = useState(false)
  const start = async (): Promise<void> => {
    setIsOn(true)
    await sendBurst().finally(() => setIsOn(false))
  }
  return (
    <Button disabled={isOn} onClick={() => void start()}>
      {isOn ? 'Posting…' : `Send ${posts} posts at once`}
    </Button>
  )
}
