import { useMutation } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { Button, Field, Notice, Panel, Row, TextInput } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { FoundMessage } from '../../../../src/api.ts'
import { findMessage } from '../../api/actions.ts'
import { type Column, Table } from '../tables/table.tsx'
import { errorText, Warnings } from '../ui.tsx'
import styles from './messages.module.css'

type InChannel = FoundMessage['channels'][number]

function stateOf({ state, due, why }: InChannel): string {
  if (state === 'finished') return 'finished or removed'
  const until = due === undefined ? '' : ` until ${formatDate(Date.parse(due))}`
  return `${state.replace('_', ' ')}${until}${why === undefined ? '' : ` (${why})`}`
}

const COLUMNS: readonly Column<InChannel>[] = [
  { id: 'channel', label: 'Channel', cell: ({ channel }) => channel },
  { id: 'state', label: 'State', cell: stateOf },
  { id: 'attempts', label: 'Attempts', isNumber: true, cell: ({ attempts }) => attempts ?? '–' },
  { id: 'client', label: 'Consumer', cell: ({ client }) => client ?? '–' },
  { id: 'error', label: 'Last error', cell: ({ error }) => error ?? '–' },
]

export function FindMessage({ topic }: { readonly topic: string }) {
  const [id, setId] = useState('')
  const finding = useMutation({ mutationFn: () => findMessage(topic, id.trim().toLowerCase()) })
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    finding.mutate()
  }
  return (
    <Panel title="Find a message">
      <form onSubmit={submit} className={styles['form']}>
        <Field label="Message id">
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
        {finding.data === undefined ? undefined : <Found {...finding.data} />}
      </form>
    </Panel>
  )
}

function Found({ stored, channels, message }: FoundMessage) {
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
        columns={COLUMNS}
        rows={channels}
        keyOf={({ channel }) => channel}
      />
    </>
  )
}
