// The badges of queues and jobs.

import { Badge, type Tone } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { JobFacts, JobState, QueueRow } from '../../../../src/queue-api.ts'
import { stateText } from '../../lib/jobs.ts'
import { PausedLabel } from '../ui.tsx'

const TONES: Readonly<Record<JobState, Tone>> = {
  waiting: 'plain',
  deferred: 'warn',
  in_flight: 'good',
  finished: 'plain',
  dead: 'bad',
}

export function StateLabel({ job }: { readonly job: JobFacts }) {
  const tone = job.outcome === 'completed' ? 'good' : TONES[job.state]
  return <Badge tone={tone}>{stateText(job)}</Badge>
}

/** The pauses and the hold of a queue or a plain channel. */
export function StopLabels(stops: Pick<QueueRow, 'paused' | 'topic_paused' | 'held_until'>) {
  return (
    <>
      <PausedLabel isPaused={stops.paused} />
      {stops.topic_paused ? <Badge tone="warn">topic paused</Badge> : undefined}
      {stops.held_until === null ? undefined : (
        <Badge tone="warn">held until {formatDate(stops.held_until)}</Badge>
      )}
    </>
  )
}

/** Everything that keeps a queue's jobs from running. */
export function QueueLabels({ queue }: { readonly queue: QueueRow }) {
  return (
    <>
      <StopLabels {...queue} />
      {queue.rate_limited_until === null ? undefined : (
        <Badge tone="warn">waits for its rate until {formatDate(queue.rate_limited_until)}</Badge>
      )}
      {queue.complete && queue.client_count === 0 ? <Badge>no workers</Badge> : undefined}
    </>
  )
}
