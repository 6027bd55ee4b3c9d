import { useMutation } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { Button, Field, Notice, Panel, Row, TextInput } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { CancelRequest, FoundMessage } from '../../../../src/api.ts'
import { findMessage } from '../../api/actions.ts'
import { useMay } from '../../state/session.tsx'
import { useFeatures } from '../cluster/features.tsx'
import { type Column, Table } from '../tables/table.tsx'
import { errorText, Warnings } from '../ui.tsx'
import { JobButtons } from '../jobs/job-buttons.tsx'
import { ReplaceForm } from '../jobs/replace-form.tsx'
import { MessageContent } from './message.tsx'
import styles from './messages.module.css'
import { CancelButton } from './peek.tsx'

type InChannel = FoundMessage['channels'][number]

function stateOf({ state, completed, due, why, running }: InChannel): string {
  if (running !== undefined) return 'waits for an earlier message with this id, which is in flight'
  if (state === 'finished' || state === 'finished_or_removed')
    return completed ? 'finished' : 'finished or removed'
  const until = due === undefined ? '' : ` until ${formatDate(Date.parse(due))}`
  return `${state.replace('_', ' ')}${until}${why === undefined ? '' : ` (${why})`}`
}

const COLUMNS: readonly Column<InChannel>[] = [
  { id: 'channel', label: 'Channel', cell: ({ channel }) => channel },
  { id: 'state', label: 'State', cell: stateOf },
  { id: 'attempts', label: 'Attempts', isNumber: true, cell: ({ attempts }) => attempts ?? '–' },
  {
    id: 'client',
    label: 'Consumer',
    cell: ({ client, running }) => running?.client ?? client ?? '–',
  },
  { id: 'error', label: 'Last error', cell: ({ error }) => error ?? '–' },
]

/** `request` names the message for an action, by the kind of id that has found it. */
async function search(
  topic: string,
  text: string,
  withBody: boolean,
): Promise<{ request: CancelRequest; found: FoundMessage }> {
  let found: FoundMessage
  try {
    found = await findMessage(topic, text, withBody)
  } catch (error) {
    // An id may have spaces around it, but most come from pasting.
    const trimmed = text.trim()
    if (trimmed === text || trimmed === '') throw error
    return search(topic, trimmed, withBody)
  }
  return { request: found.id === text ? { topic, id: text } : { topic, publish_id: text }, found }
}

function isWaiting({ stored, channels }: FoundMessage): boolean {
  return channels.length === 0
    ? stored
    : channels.some(({ state }) => state === 'waiting' || state === 'deferred')
}

function dueOf({ channels }: FoundMessage): number | undefined {
  const due = channels.find(({ state }) => state === 'deferred')?.due
  return due === undefined ? undefined : Date.parse(due)
}

export function FindMessage({ topic }: { readonly topic: string }) {
  const [id, setId] = useState('')
  const hasJobs = useFeatures(topic).has('manage_jobs')
  const finding = useMutation({ mutationFn: (text: string) => search(topic, text, hasJobs) })
  const mayAct = useMay('operator')
  const { data } = finding
  const refresh = (): void => finding.mutate(finding.variables!)
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    finding.mutate(id)
  }
  return (
    <Panel title="Find a message">
      <form onSubmit={submit} className={styles['form']}>
        <Field label="Message id" hint="Or the id that it was published with.">
          <TextInput isMono value={id} onText={setId} placeholder="18a423ccc1669000" />
        </Field>
        <Row>
          <Button type="submit" kind="primary" disabled={id === '' || finding.isPending}>
            Find
          </Button>
        </Row>
        {finding.error === null ? undefined : (
          <Notice tone="bad">{errorText(finding.error)}</Notice>
        )}
        {data === undefined ? undefined : <Found {...data} onDone={refresh} />}
        {mayAct && data !== undefined && isWaiting(data.found) ? (
          <>
            <Row>
              <CancelButton request={data.request} onDone={refresh} />
            </Row>
            {'publish_id' in data.request && data.found.id !== undefined ? (
              <ReplaceForm
                key={data.request.publish_id}
                topic={topic}
                publishId={data.request.publish_id}
                job={{ id: data.found.id, content: data.found.content }}
                dueMs={dueOf(data.found)}
                onDone={refresh}
              />
            ) : undefined}
          </>
        ) : undefined}
      </form>
    </Panel>
  )
}

interface FoundProps {
  readonly request: CancelRequest
  readonly found: FoundMessage
  readonly onDone: () => void
}

function Found({ request, found: { stored, channels, content, message }, onDone }: FoundProps) {
  const name = 'id' in request ? request.id : request.publish_id
  const buttons: Column<InChannel> = {
    id: 'actions',
    label: 'Actions',
    cell: ({ channel, state }) => (
      <div className={styles['buttons']}>
        <JobButtons {...{ request, channel, state, name, onDone }} letter={content} />
      </div>
    ),
  }
  if (channels.length === 0) {
    return (
      <Notice>{stored ? 'It waits for a channel.' : message || 'It is no longer stored.'}</Notice>
    )
  }
  return (
    <>
      <Warnings message={message} />
      <Table
        label="The message in each channel"
        prefix="found."
        columns={content === undefined ? COLUMNS : COLUMNS.toSpliced(2, 0, buttons)}
        rows={channels}
        keyOf={({ channel }) => channel}
      />
      {content === undefined ? undefined : <MessageContent message={content} />}
    </>
  )
}
