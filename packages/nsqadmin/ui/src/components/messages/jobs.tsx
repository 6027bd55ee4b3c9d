// Support work on a channel: its messages by state and content, a page at a time, or one by its id.

import { useQuery } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { Badge, Button, Field, Notice, Row, Segments, TextInput } from '@tsq/ui'
import { formatDate, plural } from '@tsq/ui/format'

import type { JobPage, ListedJob } from '../../../../src/api.ts'
import { jobsQuery } from '../../api/queries.ts'
import { useParams } from '../../state/location.ts'
import { useMay } from '../../state/session.tsx'
import { QueryResult, Warnings } from '../ui.tsx'
import { FindMessage } from './find-message.tsx'
import { JobButtons } from './job-buttons.tsx'
import { Message, MessageList } from './message.tsx'
import styles from './messages.module.css'
import { CancelButton } from './peek.tsx'

const STATES = [
  { value: 'pending', label: 'Pending' },
  { value: 'waiting', label: 'Waiting' },
  { value: 'deferred', label: 'Delayed' },
  { value: 'in_flight', label: 'Running' },
  { value: 'dead', label: 'Dead' },
] as const
const TONES = {
  waiting: 'plain',
  deferred: 'warn',
  in_flight: 'good',
  dead: 'bad',
  finished: 'plain',
} as const

interface JobsProps {
  readonly topic: string
  readonly channel: string
}

export function Jobs({ topic, channel }: JobsProps) {
  const [params, change] = useParams()
  const state = STATES.find(({ value }) => value === params.get('state'))?.value ?? 'pending'
  const where = params.get('where') ?? ''
  const [typed, setTyped] = useState(where)
  const name = params.get('name') ?? ''
  const [typedName, setTypedName] = useState(name)
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    change({ where: typed.trim(), name: typedName.trim() })
  }
  return (
    <>
      <FindMessage topic={topic} />
      <form onSubmit={submit} className={styles['tools']}>
        <Segments
          label="State of the jobs"
          value={state}
          choices={STATES}
          onChoose={(next) => change({ state: next })}
        />
        <Field label="Job name">
          <TextInput isMono value={typedName} onText={setTypedName} />
        </Field>
        <Field label="Value in the body">
          <TextInput isMono value={typed} placeholder="json:/customer/id=c7" onText={setTyped} />
        </Field>
        <Button type="submit">Filter</Button>
      </form>
      {/* Another selection starts at its first page. */}
      <Pages
        key={`${state} ${where} ${name}`}
        topic={topic}
        channel={channel}
        state={state}
        where={where}
        name={name}
      />
    </>
  )
}

function Pages(
  props: JobsProps & { readonly state: string; readonly where: string; readonly name: string },
) {
  /** The `after` of each page up to the current one, without the first. */
  const [cursors, setCursors] = useState<readonly string[]>([])
  const page = useQuery(jobsQuery({ ...props, after: cursors.at(-1) }))
  const next = page.data?.next
  return (
    <>
      <QueryResult query={page}>
        {(data) => (
          <JobList
            topic={props.topic}
            channel={props.channel}
            page={data}
            number={cursors.length + 1}
          />
        )}
      </QueryResult>
      <Row>
        <Button disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
          Previous page
        </Button>
        <Button disabled={next === undefined} onClick={() => setCursors([...cursors, next!])}>
          Next page
        </Button>
        <Button disabled={page.isFetching} onClick={() => void page.refetch()}>
          Refresh list
        </Button>
      </Row>
    </>
  )
}

function JobList({
  page,
  number,
  ...of
}: JobsProps & { readonly page: JobPage; readonly number: number }) {
  const { messages, complete, message } = page
  return (
    <>
      <Warnings message={message} />
      {complete ? undefined : <Notice tone="warn">This page is incomplete.</Notice>}
      <p role="status">
        Page {number}: {plural(messages.length, 'job')}
        {messages.length > 1 ? ', oldest first' : ''}.
      </p>
      {messages.length === 0 ? undefined : (
        <MessageList>
          {messages.map((job) => (
            <JobItem key={`${job.node} ${job.id} ${job.timestamp_ns}`} job={job} {...of} />
          ))}
        </MessageList>
      )}
    </>
  )
}

function JobItem({ topic, channel, job }: JobsProps & { readonly job: ListedJob }) {
  const { id, publish_id: name = id, state, due, error, headers } = job
  const mayAct = useMay('operator')
  const request = { topic, id, node: job.node }
  return (
    <Message
      message={job}
      labels={
        <>
          <Badge tone={TONES[state]}>
            {STATES.find(({ value }) => value === state)!.label.toLowerCase()}
          </Badge>
          <code className={styles['clipped']}>{name}</code>
          {typeof headers?.['name'] === 'string' ? (
            <span className={styles['clipped']}>{headers['name']}</span>
          ) : undefined}
          {state === 'deferred' && due !== undefined ? (
            <span>due {formatDate(due)}</span>
          ) : undefined}
          {error === undefined ? undefined : <span className={styles['clipped']}>{error}</span>}
        </>
      }
      action={
        <div className={styles['buttons']}>
          <JobButtons request={request} channel={channel} state={state} name={name} letter={job} />
          {mayAct && (state === 'waiting' || state === 'deferred') ? (
            <CancelButton request={request} name={name} />
          ) : undefined}
        </div>
      }
    />
  )
}
