// The jobs of one selection, a page at a time.

import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { Button, Notice, Row } from '@tsq/ui'
import { formatDate, plural } from '@tsq/ui/format'

import type { CurrentCounts, JobPage, ListedJob } from '../../../../src/queue-api.ts'
import { type JobSelection, jobsQuery } from '../../api/queries.ts'
import { countText, isFilter, STATE_LABELS } from '../../lib/jobs.ts'
import { channelPath } from '../../lib/routes.ts'
import { useMay } from '../../state/session.tsx'
import { useRemembered } from '../../state/use-remembered.ts'
import { Pager, usePaging } from '../tables/pager.tsx'
import { Table } from '../tables/table.tsx'
import { Link, QueryResult, Warnings } from '../ui.tsx'
import { DeadJobActions } from './dead-job-actions.tsx'
import { jobColumns } from './job-columns.tsx'
import styles from './jobs.module.css'

/** The most that one request may name. */
const MAX_TICKED = 100

interface JobListProps {
  readonly selection: JobSelection
  readonly counts: CurrentCounts | undefined
}

export function JobList({ selection, counts }: JobListProps) {
  const paging = usePaging(['jobs', selection])
  const isUnrecorded =
    selection.state === 'finished' && counts?.complete && counts.finished === null
  const query = useQuery({
    ...jobsQuery(selection, paging.after),
    placeholderData: keepPreviousData,
    enabled: !isUnrecorded,
  })
  const since = selection.state === 'finished' ? counts?.records_since : undefined
  if (isUnrecorded) return <NoRecords {...selection} />
  return (
    <div className={styles['list']}>
      <Row>
        <Pager paging={paging} next={query.data?.next} isBusy={query.isPlaceholderData} />
        <Button onClick={() => void query.refetch({ cancelRefetch: false })}>Refresh list</Button>
        {since ? (
          <p className={styles['soft']}>The records go back to {formatDate(since)}.</p>
        ) : undefined}
      </Row>
      <QueryResult query={query}>
        {(page) => (
          <>
            <Warnings message={page.message} />
            {page.messages.length === 0 ? (
              <NoJobs selection={selection} page={page} isFirst={paging.number === 1} />
            ) : (
              <JobTable
                {...{ selection, counts, page }}
                number={query.isPlaceholderData ? undefined : paging.number}
              />
            )}
          </>
        )}
      </QueryResult>
    </div>
  )
}

function NoRecords({ topic, channel }: JobSelection) {
  return (
    <Notice>
      Finished jobs are not recorded. To keep them, give the queue the option{' '}
      <code>keepFinished</code>, or change its{' '}
      <Link to={`${channelPath(topic, channel)}?view=settings`}>settings</Link>.
    </Notice>
  )
}

interface NoJobsProps {
  readonly selection: JobSelection
  readonly page: JobPage
  readonly isFirst: boolean
}

function NoJobs({ selection: { state, search, error }, page, isFirst }: NoJobsProps) {
  if (!page.complete)
    return <Notice tone="warn">The search was incomplete, so there may be such jobs.</Notice>
  const kind = { all: '', pending: 'pending', ...STATE_LABELS }[state].toLowerCase()
  const words = ['No', !isFirst && 'more', kind, 'jobs', search + error !== '' && 'match']
  return <Notice>{words.filter(Boolean).join(' ')}.</Notice>
}

interface JobTableProps extends JobListProps {
  readonly page: JobPage
  /** Undefined while the next page is loaded. */
  readonly number: number | undefined
}

function JobTable({
  selection,
  counts,
  page: { messages: jobs, complete },
  number,
}: JobTableProps) {
  const { topic, channel, state } = selection
  const [ticked, setTicked] = useRemembered<readonly string[]>(['ticked', selection], [])
  const mayAct = useMay('operator')
  const maySelect = mayAct && state === 'dead'
  const order = state === 'finished' ? ', newest first' : ', oldest first'
  const onPage = new Set(jobs.map(keyOf))
  const tick = (keys: ReadonlySet<string>): void =>
    setTicked([...new Set([...ticked.filter((key) => !onPage.has(key)), ...keys])])
  return (
    <>
      {complete ? undefined : <Notice tone="warn">This page is incomplete.</Notice>}
      <Row isSpread>
        <p role="status" className={styles['soft']}>
          {number === undefined
            ? 'Loading…'
            : `Page ${number}: ${plural(jobs.length, 'job')}${jobs.length > 1 && state !== 'all' ? order : ''}.`}
        </p>
        {maySelect && ticked.length === 0 ? <AllDead {...{ selection, counts }} /> : undefined}
        {maySelect && ticked.length > 0 ? (
          <Row>
            {ticked.length > MAX_TICKED ? `Select at most ${MAX_TICKED}.` : undefined}
            <Button kind="quiet" onClick={() => setTicked([])}>
              Clear selection
            </Button>
            <DeadJobActions
              request={{ topic, channel, letters: ticked.map(letterOf) }}
              label={`${ticked.length} selected`}
              isDisabled={ticked.length > MAX_TICKED}
              onDone={() => setTicked([])}
            />
          </Row>
        ) : undefined}
      </Row>
      <Table
        label="Jobs"
        columns={jobColumns(selection, jobs, mayAct)}
        rows={jobs}
        keyOf={keyOf}
        nameOf={(job) => job.publish_id ?? job.id}
        selection={maySelect ? { selected: new Set(ticked), onChange: tick } : undefined}
        isStackable
      />
    </>
  )
}

/** A group has its own buttons, and nsqd cannot select dead jobs by a text. */
function AllDead({ selection: { topic, channel, search, error }, counts }: JobListProps) {
  if (error !== '' || (search !== '' && !isFilter(search))) return undefined
  return search === '' ? (
    <DeadJobActions request={{ topic, channel }} label={`all ${countText(counts, 'dead')}`} />
  ) : (
    <DeadJobActions request={{ topic, channel, where: search }} label="all matching" />
  )
}

function keyOf({ node, id, timestamp_ns: time }: ListedJob): string {
  return `${node} ${id} ${time}`
}

function letterOf(key: string): { node: string; id: string } {
  const [node, id] = key.split(' ')
  return { node: node!, id: id! }
}
