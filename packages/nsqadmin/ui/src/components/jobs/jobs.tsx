// Support work on a channel: its jobs by state, and a search in all of them.

import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { classes, Notice } from '@tsq/ui'

import type { CurrentCounts, JobAddress } from '../../../../src/queue-api.ts'
import { countsQuery, jobQuery, type JobSelection } from '../../api/queries.ts'
import { countText, isFilter, JOB_STATES, searchIn, STATE_LABELS } from '../../lib/jobs.ts'
import { jobPath, jobsPath } from '../../lib/routes.ts'
import { navigate, useParams } from '../../state/location.ts'
import { SearchBox } from '../tables/search-box.tsx'
import { errorText, Link, Loading } from '../ui.tsx'
import { DeadGroups } from './dead-groups.tsx'
import { JobList } from './job-list.tsx'
import styles from './jobs.module.css'
import { StateLabel } from './labels.tsx'

interface JobsProps {
  readonly topic: string
  readonly channel: string
  readonly isQueue: boolean
}

export function Jobs(props: JobsProps) {
  const { data, error, isFetchedAfterMount } = useQuery(countsQuery(props.topic, props.channel))
  if (!isFetchedAfterMount) return <Loading />
  return (
    <>
      {error === null ? undefined : (
        <Notice tone="warn">The jobs could not be counted. {errorText(error)}</Notice>
      )}
      <CountedJobs {...props} counts={error === null ? data : undefined} />
    </>
  )
}

function CountedJobs({
  topic,
  channel,
  isQueue,
  counts,
}: JobsProps & { readonly counts: CurrentCounts | undefined }) {
  const [params] = useParams()
  // This is chosen once, so that the list does not switch tabs while the user reads it.
  const [firstWithJobs] = useState(() => JOB_STATES.find((one) => counts?.[one]) ?? 'waiting')
  const named = params.get('view') === 'dead' ? 'dead' : params.get('state')
  const search = searchIn(params)
  // The list of all pending messages is a plain channel's first tab.
  const first = search === '' ? (isQueue ? firstWithJobs : 'pending') : 'all'
  const state = named === 'pending' ? named : (JOB_STATES.find((one) => one === named) ?? first)
  const error = state === 'dead' ? (params.get('error') ?? '') : ''
  const selection: JobSelection = { topic, channel, state, search, error }
  const tab = (to: JobSelection['state']) => ({
    to: jobsPath(selection, { state: to, q: search }),
    className: styles['state'],
    isCurrent: to === state,
  })
  return (
    <>
      <SearchBox
        label="Job id, value or filter"
        placeholder="receipt-17, ann@example.com or json:/customer/id=c7"
        current={search}
        onSearch={(q) => navigate(jobsPath(selection, { q }))}
      />
      <nav aria-label="States of the jobs" className={styles['states']}>
        {search === '' ? undefined : <Link {...tab('all')}>All states</Link>}
        {isQueue ? undefined : <Link {...tab('pending')}>All pending</Link>}
        {JOB_STATES.map((one) => (
          <Link key={one} {...tab(one)}>
            {STATE_LABELS[one]}{' '}
            <strong className={classes(one === 'dead' && Boolean(counts?.dead) && styles['bad'])}>
              {search === '' ? countText(counts, one) : ''}
            </strong>
          </Link>
        ))}
      </nav>
      {state === 'all' && !isFilter(search) ? (
        <JobWithId {...{ topic, channel }} id={search} />
      ) : undefined}
      {state === 'dead' && search === '' ? (
        <DeadGroups {...{ topic, channel }} current={error} />
      ) : undefined}
      {/* Another selection must not show the jobs of the last while it loads. */}
      <JobList key={JSON.stringify(selection)} selection={selection} counts={counts} />
    </>
  )
}

/** A lookup by id is quick however long the queue is, and also knows a job that has left no record. */
function JobWithId(address: JobAddress) {
  const job = useQuery(jobQuery(address)).data?.job
  if (!job) return undefined
  return (
    <Notice>
      A job has this id: <Link to={jobPath(address)}>Open {address.id}</Link>{' '}
      <StateLabel job={job} />
    </Notice>
  )
}
