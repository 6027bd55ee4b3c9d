// Selects a channel's position and previews its backlog there.

import { useQuery } from '@tanstack/react-query'
import { useState, type ReactNode } from 'react'
import { Field, inputClass, Notice, Segments, TextInput } from '@tsq/ui'
import { formatCount, formatDate, plural } from '@tsq/ui/format'

import type { Queue } from '../../api/actions.ts'
import { startQuery } from '../../api/queries.ts'
import { type Choice, positionOf } from '../../lib/messages/position.ts'
import styles from './messages.module.css'
import { Warnings, errorText } from '../ui.tsx'

const KINDS = [
  { value: 'ago', label: 'Time ago' },
  { value: 'time', label: 'Since' },
  { value: 'beginning', label: 'Oldest message' },
] as const

/** The preview of a position. */
export interface PositionPreview {
  readonly position: string
  readonly messages: number
  /** Unread messages before it. */
  readonly skipped: number
}

interface PositionFormProps {
  /** Without a channel, previews a new channel of the topic. */
  readonly queue: Queue
  /** Renders the submit button and any warnings. The argument is undefined until there is a preview. */
  readonly children: (found: PositionPreview | undefined) => ReactNode
}

export function PositionForm({ queue, children }: PositionFormProps) {
  const [choice, setChoice] = useState<Choice>({ kind: 'ago', ago: '2h', time: '' })
  const position = positionOf(choice)
  const { data, error } = useQuery({ ...startQuery(queue, position), enabled: position !== '' })
  const messages = (data?.nodes ?? []).reduce((sum, one) => sum + one.messages, 0)
  const skipped = (data?.nodes ?? []).reduce((sum, one) => sum + one.skipped, 0)
  const times = (data?.nodes ?? []).map(({ time }) => Date.parse(time)).filter((ms) => ms > 0)
  return (
    <>
      <div className={styles['tools']}>
        <Segments
          label="Start position"
          value={choice.kind}
          choices={KINDS}
          onChoose={(kind) => setChoice({ ...choice, kind })}
        />
        {choice.kind === 'ago' ? (
          <Field label="How long ago">
            <TextInput
              value={choice.ago}
              placeholder="90m, 2h, 7d"
              onText={(ago) => setChoice({ ...choice, ago })}
            />
          </Field>
        ) : undefined}
        {choice.kind === 'time' ? (
          <Field label="Time, in your zone">
            <input
              className={inputClass}
              type="datetime-local"
              value={choice.time}
              onChange={(event) => setChoice({ ...choice, time: event.target.value })}
            />
          </Field>
        ) : undefined}
      </div>
      <div role="status">
        {error === null ? undefined : <Notice tone="bad">{errorText(error)}</Notice>}
        <Warnings message={data?.message} />
        {!data?.nodes.length ? undefined : (
          <>
            <p>
              <strong>{plural(messages, 'message')}</strong>
              {times.length === 0 ? '' : `, the first from ${formatDate(Math.min(...times))}`}
              {data.nodes.length < 2
                ? ''
                : `: ${data.nodes.map((one) => `${formatCount(one.messages)} on ${one.node}`).join(', ')}`}
            </p>
          </>
        )}
      </div>
      {children(data?.nodes.length ? { position, messages, skipped } : undefined)}
    </>
  )
}
