// Where a channel is to begin, and how many messages that will be.

import { useQuery } from '@tanstack/react-query'
import { useState, type ReactNode } from 'react'
import { Field, inputClass, Notice, Segments } from '@tsq/ui'
import { formatCount, formatDate, plural } from '@tsq/ui/format'

import type { Queue } from '../api/actions.ts'
import { startQuery } from '../api/queries.ts'
import { type Choice, placeOf } from '../lib/place.ts'
import styles from './messages.module.css'
import { Warnings, errorText } from './ui.tsx'

const KINDS = [
  { value: 'ago', label: 'Time ago' },
  { value: 'time', label: 'Since' },
  { value: 'beginning', label: 'Oldest there is' },
] as const

/** A place that was looked at. */
export interface Found {
  readonly place: string
  readonly messages: number
  /** Unread messages before it; null if a node is too old to report them. */
  readonly skipped: number | null
}

interface PlaceFormProps {
  /** A topic stands for a new channel of it. */
  readonly queue: Queue
  /** The button, and what is to be said of this place. Undefined while there is none. */
  readonly children: (found: Found | undefined) => ReactNode
}

export function PlaceForm({ queue, children }: PlaceFormProps) {
  const [choice, setChoice] = useState<Choice>({ kind: 'ago', ago: '2h', time: '' })
  const place = placeOf(choice)
  const { data, error } = useQuery({ ...startQuery(queue, place), enabled: place !== '' })
  const messages = (data?.nodes ?? []).reduce((sum, one) => sum + one.messages, 0)
  const skipped = (data?.nodes ?? []).reduce<number | null>(
    (sum, one) => (sum === null || one.skipped === null ? null : sum + one.skipped),
    0,
  )
  const times = (data?.nodes ?? []).map(({ time }) => Date.parse(time)).filter((ms) => ms > 0)
  return (
    <>
      <div className={styles['tools']}>
        <Segments
          label="Where to begin"
          value={choice.kind}
          choices={KINDS}
          onChoose={(kind) => setChoice({ ...choice, kind })}
        />
        {choice.kind === 'ago' ? (
          <Field label="How long ago">
            <input
              className={inputClass}
              value={choice.ago}
              placeholder="90m, 2h, 7d"
              onChange={(event) => setChoice({ ...choice, ago: event.target.value })}
              autoComplete="off"
              spellCheck={false}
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
      {children(data?.nodes.length ? { place, messages, skipped } : undefined)}
    </>
  )
}
