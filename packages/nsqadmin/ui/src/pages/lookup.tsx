import { useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import { Badge, Button, Field, Notice, Panel, TextInput } from '@tsq/ui'

import { createQueue, type Queue } from '../api/actions.ts'
import { inactiveQuery, overviewQuery } from '../api/queries.ts'
import { OutcomeView } from '../components/actions/outcome.tsx'
import { useAbsences } from '../components/cluster/absences.tsx'
import { Page, Section } from '../components/layout/page.tsx'
import { queueAction } from '../components/actions/queue-actions.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { QueryResult, Link, Warnings } from '../components/ui.tsx'
import { formText } from '../lib/form-text.ts'
import { channelPath, topicPath } from '../lib/routes.ts'
import { useConfirm } from '../state/confirm.tsx'
import { useMay, useSession } from '../state/session.tsx'
import { useChange } from '../state/use-change.ts'
import styles from './lookup.module.css'

export function LookupPage() {
  const { lookupds } = useSession()
  const mayCreate = useMay('operator')
  return (
    <Page title="Lookup">
      {lookupds.length === 0 ? (
        <Notice>nsqadmin is not configured with nsqlookupd hosts</Notice>
      ) : (
        <Lookupds lookupds={lookupds} />
      )}
      {mayCreate ? <CreateForm /> : undefined}
      {lookupds.length === 0 ? undefined : <Inactive />}
    </Page>
  )
}

interface LookupdRow {
  readonly address: string
  readonly error: string | undefined
}

const LOOKUPD_COLUMNS: readonly Column<LookupdRow>[] = [
  { id: 'host', label: 'nsqlookupd Host', cell: ({ address }) => address },
  {
    id: 'state',
    label: 'State',
    isWide: true,
    cell: ({ error }) =>
      error === undefined ? <Badge tone="good">reachable</Badge> : <>{error}</>,
  },
]

function Lookupds({ lookupds }: { readonly lookupds: readonly string[] }) {
  const { data } = useQuery(overviewQuery)
  const rows = lookupds.map((address) => ({
    address,
    error: data?.problems.find(({ kind, node }) => kind === 'nsqlookupd' && node === address)
      ?.error,
  }))
  return (
    <Table
      label="nsqlookupd hosts"
      columns={LOOKUPD_COLUMNS}
      rows={rows}
      keyOf={({ address }) => address}
      toneOf={({ error }) => (error === undefined ? 'plain' : 'bad')}
    />
  )
}

function CreateForm() {
  const creating = useChange()
  const [created, setCreated] = useState('')
  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault()
    const data = new FormData(event.currentTarget)
    const topic = formText(data, 'topic').trim()
    const channel = formText(data, 'channel').trim()
    if (topic === '' && channel === '') return
    setCreated(topic)
    creating.send(createQueue({ topic, channel }))
  }
  return (
    <Panel title="Create Topic/Channel">
      <form onSubmit={submit} className={styles['form']}>
        <Field label="Topic Name">
          <TextInput name="topic" />
        </Field>
        <Field label="Channel Name">
          <TextInput name="channel" placeholder="optional" />
        </Field>
        <Button type="submit" kind="primary">
          Create
        </Button>
      </form>
      <OutcomeView of={creating} />
      {creating.data === undefined ? undefined : <Link to={topicPath(created)}>View</Link>}
    </Panel>
  )
}

function Inactive() {
  const inactive = useQuery(inactiveQuery)
  return (
    <Section title="Topics that no running nsqd has">
      <QueryResult query={inactive}>
        {({ topics, message }) => (
          <>
            <Warnings message={message} />
            {Object.keys(topics).length === 0 ? (
              <Notice>Every topic that nsqlookupd knows is on an nsqd.</Notice>
            ) : (
              <InactiveTopics topics={topics} />
            )}
          </>
        )}
      </QueryResult>
    </Section>
  )
}

interface InactiveTopicsProps {
  readonly topics: Readonly<Record<string, readonly string[] | null>>
}

/** Maximum number of topics shown. The others appear as these are deleted. */
const SHOWN = 200

function InactiveTopics({ topics }: InactiveTopicsProps) {
  const names = Object.keys(topics).toSorted()
  const isCertain = useAbsences().length === 0
  return (
    <Panel>
      <p>
        A new topic appears on an nsqd with its first message.{' '}
        {isCertain
          ? 'Unused ones can be deleted.'
          : 'These may also be on a missing node, with their messages.'}
      </p>
      <ul className={styles['tree']}>
        {names.slice(0, SHOWN).map((topic) => (
          <li key={topic}>
            <Link to={topicPath(topic)}>{topic}</Link> <DeleteButton queue={{ topic }} />
            <ul>
              {(topics[topic] ?? []).map((channel) => (
                <li key={channel}>
                  <Link to={channelPath(topic, channel)}>{channel}</Link>{' '}
                  <DeleteButton queue={{ topic, channel }} />
                </li>
              ))}
            </ul>
          </li>
        ))}
      </ul>
      {names.length > SHOWN ? <p>{names.length - SHOWN} more are not shown.</p> : undefined}
    </Panel>
  )
}

interface DeleteButtonProps {
  readonly queue: Queue
}

function DeleteButton({ queue }: DeleteButtonProps) {
  const confirmAction = useConfirm()
  const mayDelete = useMay('admin')
  const isCertain = useAbsences().length === 0
  if (!mayDelete || !isCertain) return undefined
  const name = queue.channel === undefined ? queue.topic : `${queue.topic}/${queue.channel}`
  return (
    <Button
      kind="quiet"
      aria-label={`Delete ${name}`}
      onClick={() => confirmAction(queueAction('delete', queue))}
    >
      ✘
    </Button>
  )
}
