import { useMutation } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { Button, Field, monoInputClass, Notice, Panel, Row, TextInput } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { CancelRequest, FoundMessage } from '../../../../src/api.ts'
import { findMessage, replaceMessage } from '../../api/actions.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'
import { useFeatures } from '../cluster/features.tsx'
import { type Column, Table } from '../tables/table.tsx'
import { errorText, Warnings } from '../ui.tsx'
import { JobButtons } from '../jobs/job-buttons.tsx'
import { MessageContent } from './message.tsx'
import styles from './messages.module.css'
import { CancelButton } from './peek.tsx'

type InChannel = FoundMessage['channels'][number]

function stateOf({ state, completed, due, why, running }: InChannel): string {
  if (running !== undefined) return 'waits for an earlier message with this id, which is in flight'
  if (state === 'finished') return completed ? 'finished' : 'finished or removed'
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
  const found = await findMessage(topic, text, withBody)
  return { request: found.id === text ? { topic, id: text } : { topic, publish_id: text }, found }
}

function isWaiting({ stored, channels }: FoundMessage): boolean {
  return channels.length === 0
    ? stored
    : channels.some(({ state }) => state === 'waiting' || state === 'deferred')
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
    finding.mutate(id.trim())
  }
  return (
    <Panel title="Find a message">
      <form onSubmit={submit} className={styles['form']}>
        <Field label="Message id" hint="Or the id that it was published with.">
          <TextInput isMono value={id} onText={setId} placeholder="18a423ccc1669000" />
        </Field>
        <Row>
          <Button type="submit" kind="primary" disabled={id.trim() === '' || finding.isPending}>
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
            {'publish_id' in data.request ? (
              <Replace topic={topic} id={data.request.publish_id} onDone={refresh} />
            ) : undefined}
          </>
        ) : undefined}
      </form>
    </Panel>
  )
}

export function Replace({
  topic,
  id,
  onDone,
}: {
  readonly topic: string
  readonly id: string
  readonly onDone?: () => void
}) {
  const confirmAction = useConfirm()
  const [body, setBody] = useState('')
  const [key, setKey] = useState('')
  const [delay, setDelay] = useState('')
  const delayMs = Math.round(Number(delay) * 1000)
  const confirm = (): void =>
    confirmAction({
      title: `Replace message ${id}?`,
      text: "Its body, headers, key and due time are discarded. This can't be undone.",
      verb: 'Replace message',
      isDestructive: true,
      run: () =>
        replaceMessage({
          topic,
          publish_id: id,
          body,
          defer_ms: delayMs,
          ...(key !== '' && { key }),
        }).finally(onDone),
    })
  return (
    <>
      <Field label="New body">
        <textarea
          className={monoInputClass}
          rows={3}
          value={body}
          onChange={(event) => setBody(event.target.value)}
          spellCheck={false}
        />
      </Field>
      <div className={styles['tools']}>
        <Field label="Its ordering key">
          <TextInput isMono value={key} onText={setKey} />
        </Field>
        <Field label="New delay in seconds">
          <TextInput value={delay} onText={setDelay} placeholder="0" />
        </Field>
        <Button disabled={body.trim() === '' || !(delayMs >= 0)} onClick={confirm}>
          Replace
        </Button>
      </div>
    </>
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
