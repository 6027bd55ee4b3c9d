// Everything that is known of one job.

import { Fragment, type ReactNode } from 'react'
import { Notice, Panel } from '@tsq/ui'
import { formatBytes, formatDate } from '@tsq/ui/format'

import type { JobDetail } from '../../../../src/queue-api.ts'
import { durationText, failureText, optionsOf, relativeTime, zoneOf } from '../../lib/jobs.ts'
import { readBody, showBody } from '../../lib/messages/body.ts'
import { channelPath, jobPath, nodePath } from '../../lib/routes.ts'
import { useMay } from '../../state/session.tsx'
import { Link } from '../ui.tsx'
import { JobChildren } from './job-children.tsx'
import styles from './jobs.module.css'
import { ReplaceForm } from './replace-form.tsx'

type Fact = readonly [label: string, value: ReactNode]

interface JobDetailsProps {
  readonly topic: string
  readonly channel: string
  readonly job: JobDetail
  readonly nowMs: number
}

export function JobDetails({ topic, channel, job, nowMs }: JobDetailsProps) {
  const { state, content, publish_id: publishId } = job
  const options = optionsOf(content?.headers)
  const parent = job.parent && (
    <Link to={jobPath({ topic, channel, id: job.parent })}>{job.parent}</Link>
  )
  const mayReplace = useMay('operator') && (state === 'waiting' || state === 'deferred')
  return (
    <div className={styles['detail']}>
      <div>
        <Panel title="Details">
          <Facts facts={[['Parent', parent], ...factsOf(job, nowMs)]} />
        </Panel>
        {content === undefined ? undefined : (
          <Panel
            title="Options"
            aside={<Link to={`${channelPath(topic, channel)}?view=settings`}>Queue settings</Link>}
          >
            {options.length === 0 ? (
              <p className={styles['soft']}>It has none of its own.</p>
            ) : (
              <Facts facts={options} />
            )}
          </Panel>
        )}
      </div>
      <div>
        <Reports job={job} />
        <Failure job={job} />
        {job.children === undefined ? undefined : <JobChildren {...{ topic, channel, job }} />}
        <Data content={content} />
        {mayReplace && publishId !== undefined && (job.children ?? job.parent) === undefined ? (
          <Panel title="Replace the job">
            <ReplaceForm
              {...{ topic, publishId, job }}
              dueMs={state === 'deferred' ? job.due : undefined}
            />
          </Panel>
        ) : undefined}
      </div>
    </div>
  )
}

function factsOf(job: JobDetail, nowMs: number): Fact[] {
  const time = (atMs: number | undefined): ReactNode =>
    atMs === undefined ? undefined : (
      <time dateTime={new Date(atMs).toISOString()} title={new Date(atMs).toISOString()}>
        {formatDate(atMs)} {zoneOf(atMs)}{' '}
        <span className={styles['soft']}>({relativeTime(atMs, nowMs)})</span>
      </time>
    )
  const node = <Link to={nodePath(job.node)}>{job.node}</Link>
  return [
    ['Added', time(job.added)],
    ['Due', time(job.state === 'deferred' ? job.due : undefined)],
    ['Started', time(job.started)],
    [job.state === 'dead' ? 'Failed' : 'Ended', time(job.finished)],
    ['Duration', durationText(job)],
    ['Attempts', job.attempts],
    ['Interrupted runs', job.interruptions],
    ['Origin', job.repeat && (job.repeat === 'retry' ? 'Retry of a dead job' : 'Rerun')],
    ['Worker', job.client],
    ['Message id', job.id],
    ['Node', node],
  ]
}

/** Leaves out the facts that have no value. */
function Facts({ facts }: { readonly facts: readonly Fact[] }) {
  return (
    <dl className={styles['facts']}>
      {facts.map(([label, value], i) =>
        value === undefined ? undefined : (
          <Fragment key={`${i} ${label}`}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </Fragment>
        ),
      )}
    </dl>
  )
}

/** The JSON is shown as the worker has sent it, so that its numbers keep their digits. */
function Reports({ job }: { readonly job: JobDetail }) {
  const { stopping, progress_json: progress, result_json: result, result_error: problem } = job
  return (
    <>
      {stopping === true ? (
        <Notice>It is stopping: it was cancelled, and its handler has not ended yet.</Notice>
      ) : undefined}
      {progress ? (
        <Panel title="Progress">
          <pre className={styles['code']}>{progress}</pre>
        </Panel>
      ) : undefined}
      {result === undefined ? undefined : (
        <Panel title="Result">
          {result === '' ? (
            <p className={styles['soft']}>Its handler has returned nothing.</p>
          ) : (
            <pre className={styles['code']}>{result}</pre>
          )}
        </Panel>
      )}
      {problem === undefined ? undefined : (
        <Panel title="Result">
          <Notice tone="bad">It was not stored: {problem}</Notice>
        </Panel>
      )}
    </>
  )
}

function Failure({ job }: { readonly job: JobDetail }) {
  const { error, stack } = job
  const reason = failureText(job)
  if (error === undefined && reason === undefined) return undefined
  return (
    <Panel title="Last error" aside={error && <span className={styles['soft']}>{reason}</span>}>
      <Notice tone="bad">{error ?? reason}</Notice>
      {stack === undefined ? undefined : <pre className={styles['code']}>{stack}</pre>}
    </Panel>
  )
}

function Data({ content }: Pick<JobDetail, 'content'>) {
  if (content === undefined) return <Notice>Its data is no longer stored.</Notice>
  const body = readBody(content.body_base64, content.truncated)
  const size = formatBytes(content.body_bytes)
  const shown = content.truncated ? `the first ${formatBytes(body.bytes.length)} of ${size}` : size
  return (
    <Panel title="Data" aside={<span className={styles['soft']}>{shown}</span>}>
      <pre className={styles['code']}>{showBody(body, body.formats[0]!)}</pre>
    </Panel>
  )
}
