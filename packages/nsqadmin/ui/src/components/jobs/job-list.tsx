// The jobs of one selection, a page at a time.

import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Button, Notice, Row } from '@tsq/ui'
import { formatDate, plural } from '@tsq/ui/format'

import type { CurrentCounts, JobPage, ListedJob } from '../../../../src/queue-api.ts'
import { type JobSelection, jobsQuery } from '../../api/queries.ts'
import { STATE_LABELS } from '../../lib/jobs.ts'
import { channelPath } from '../../lib/routes.ts'
import { useMay } from '../../state/session.tsx'
import { Table } from '../tables/table.tsx'
import { Link, QueryResult, Warnings } from '../ui.tsx'
import { DeadJobActions } from './dead-job-actions.tsx'
import { jobColumns } from './job-columns.tsx'
import styles from './jobs.module.css'

const NONE: ReadonlySet<string> = new Set()

interface JobListProps {
  readonly selection: JobSelection
  readonly counts: CurrentCounts | undefined
}

export function JobList({ selection, counts }: JobListProps) {
  /** The `after` of each page up to the current one, without the first. */
  const [cursors, setCursors] = useState<readonly string[]>([])
  const query = useQuery(jobsQuery(selection, cursors.at(-1)))
  const since = selection.state === 'finished' ? counts?.records_since : undefined
  const next = query.data?.next
  return (
    <>
      <QueryResult query={query}>
        {(page) => (
          <>
            <Warnings message={page.message} />
            {page.messages.length === 0 ? (
              <NoJobs {...{ selection, counts, page }} isFirst={cursors.length === 0} />
            ) : (
              <JobTable selection={selection} page={page} number={cursors.length + 1} />
            )}
          </>
        )}
      </QueryResult>
      <Row>
        {cursors.length === 0 && next === undefined ? undefined : (
          <>
            <Button
              disabled={cursors.length === 0}
              onClick={() => setCursors(cursors.slice(0, -1))}
            >
              Previous page
            </Button>
            <Button disabled={next === undefined} onClick={() => setCursors([...cursors, next!])}>
              Next page
            </Button>
          </>
        )}
        <Button onClick={() => void query.refetch({ cancelRefetch: false })}>Refresh list</Button>
        {since ? (
          <p className={styles['soft']}>The records go back to {formatDate(since)}.</p>
        ) : undefined}
      </Row>
    </>
  )
}

function NoJobs({
  selection: { topic, channel, state, name, where },
  counts,
  page,
  isFirst,
}: JobListProps & { readonly page: JobPage; readonly isFirst: boolean }) {
  if (!page.complete)
    return <Notice tone="warn">The search was incomplete, so there may be such jobs.</Notice>
  if (state === 'finished' && counts?.finished === null) {
    return (
      <Notice>
        Finished jobs are not recorded. To keep them, give the queue the option{' '}
        <code>keepFinished</code>, or change its{' '}
        <Link to={`${channelPath(topic, channel)}?view=settings`}>settings</Link>.
      </Notice>
    )
  }
  const kind = state === 'pending' ? state : STATE_LABELS[state].toLowerCase()
  return (
    <Notice>
      No {isFirst ? '' : 'more '}
      {kind} jobs{name === '' && where === '' ? '' : ' match the filter'}.
    </Notice>
  )
}

function keyOf({ node, id, timestamp_ns: time }: ListedJob): string {
  return `${node} ${id} ${time}`
}

interface JobTableProps {
  readonly selection: JobSelection
  readonly page: JobPage
  readonly number: number
}

function JobTable({ selection, page: { messages: jobs, complete }, number }: JobTableProps) {
  const [selected, setSelected] = useState(NONE)
  const mayAct = useMay('operator')
  const maySelect = mayAct && selection.state === 'dead'
  const order = selection.state === 'finished' ? ', newest first' : ', oldest first'
  return (
    <div className={styles['list']}>
      {complete ? undefined : <Notice tone="warn">This page is incomplete.</Notice>}
      <Row isSpread>
        <p role="status" className={styles['soft']}>
          Page {number}: {plural(jobs.length, 'job')}
          {jobs.length > 1 ? order : ''}.
        </p>
        {maySelect ? (
          <DeadJobActions
            selection={selection}
            jobs={jobs.filter((job) => selected.has(keyOf(job)))}
          />
        ) : undefined}
      </Row>
      <Table
        label="Jobs"
        columns={jobColumns(selection, jobs, mayAct)}
        rows={jobs}
        keyOf={keyOf}
        nameOf={(job) => job.publish_id ?? job.id}
        selection={maySelect ? { selected, onChange: setSelected } : undefined}
      />
    </div>
  )
}
