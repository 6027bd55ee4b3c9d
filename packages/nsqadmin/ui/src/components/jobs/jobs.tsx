// Support work on a channel: its jobs by state and content, or one by its id.

import { useQuery } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { Button, classes, Field, Notice, TextInput } from '@tsq/ui'

import type { CurrentCounts } from '../../../../src/queue-api.ts'
import { countsQuery, type JobSelection } from '../../api/queries.ts'
import { countText, JOB_STATES, STATE_LABELS } from '../../lib/jobs.ts'
import { jobPath, jobsPath } from '../../lib/routes.ts'
import { navigate, useParams } from '../../state/location.ts'
import { errorText, Link, Loading } from '../ui.tsx'
import { JobList } from './job-list.tsx'
import styles from './jobs.module.css'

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
  // The list of all pending messages is a plain channel's first tab.
  const state = JOB_STATES.find((one) => one === named) ?? (isQueue ? firstWithJobs : 'pending')
  const filter = { name: params.get('name') ?? '', where: params.get('where') ?? '' }
  const selection: JobSelection = { topic, channel, state, ...filter }
  const tab = (to: JobSelection['state']) => ({
    to: jobsPath(selection, { state: to, ...filter }),
    className: styles['state'],
    isCurrent: to === state,
  })
  return (
    <>
      <nav aria-label="States of the jobs" className={styles['states']}>
        {isQueue ? undefined : <Link {...tab('pending')}>All pending</Link>}
        {JOB_STATES.map((one) => (
          <Link key={one} {...tab(one)}>
            {STATE_LABELS[one]}{' '}
            <strong className={classes(one === 'dead' && Boolean(counts?.dead) && styles['bad'])}>
              {countText(counts, one)}
            </strong>
          </Link>
        ))}
      </nav>
      <div className={styles['search']}>
        <FindById topic={topic} channel={channel} />
        <Filter key={JSON.stringify(filter)} selection={selection} />
      </div>
      {/* Another selection starts at its first page. */}
      <JobList key={JSON.stringify(selection)} selection={selection} counts={counts} />
    </>
  )
}

function FindById({ topic, channel }: Pick<JobsProps, 'topic' | 'channel'>) {
  const [id, setId] = useState('')
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    navigate(jobPath({ topic, channel, id: id.trim() }))
  }
  return (
    <form onSubmit={submit}>
      <Field label="Job id">
        <TextInput isMono data-search required pattern=".*\S.*" value={id} onText={setId} />
      </Field>
      <Button type="submit">Find</Button>
    </form>
  )
}

function Filter({ selection }: { readonly selection: JobSelection }) {
  const [, change] = useParams()
  const [name, setName] = useState(selection.name)
  const [where, setWhere] = useState(selection.where)
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    change({ state: selection.state, name: name.trim(), where: where.trim() })
  }
  return (
    <form onSubmit={submit}>
      <Field label="Job name">
        <TextInput isMono value={name} onText={setName} />
      </Field>
      <Field label="Value in the data">
        <TextInput
          isMono
          size={30}
          value={where}
          placeholder="json:/customer/id=c7"
          pattern=" *(json:.*)?"
          title="Name the field too: json:/customer/id=c7 finds the jobs whose data.customer.id is c7."
          onText={setWhere}
        />
      </Field>
      <Button type="submit">Filter</Button>
    </form>
  )
}
