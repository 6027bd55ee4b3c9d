// Lists, filters, returns and drops a channel's dead letters.

import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import { Badge, Button, Field, inputClass, Notice, TextInput } from '@tsq/ui'
import { formatCount, formatDate, plural } from '@tsq/ui/format'

import type { DeadChoice, DeadLetters, PeekedMessage } from '../../../../src/api.ts'
import { settleDead } from '../../api/actions.ts'
import { deadQuery } from '../../api/queries.ts'
import { causeOf, returnCommand } from '../../lib/messages/dead-letters.ts'
import { channelPath } from '../../lib/routes.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'
import { useChange } from '../../state/use-change.ts'
import type { Action } from '../actions/action-dialog.tsx'
import { Command } from '../actions/command.tsx'
import styles from './dead-letters.module.css'
import { UnsupportedNodes } from '../cluster/features.tsx'
import { MessageDetails, MessageList } from './message.tsx'
import { OutcomeView } from '../actions/outcome.tsx'
import { QueryResult, Link, Warnings } from '../ui.tsx'

/** Returns the given dead letters, or all that match the filter. */
type Return = (letters?: readonly PeekedMessage[]) => void

const NONE: ReadonlySet<string> = new Set()
const REASONS = ['requeued', 'rejected', 'timed out', 'connection lost', 'expired', 'child failed']

interface DeadLettersProps {
  readonly topic: string
  readonly channel: string
}

export function DeadLettersView({ topic, channel }: DeadLettersProps) {
  const [choice, setChoice] = useState<DeadChoice>({})
  const letters = useQuery({
    ...deadQuery(topic, channel, choice),
    placeholderData: keepPreviousData,
  })
  const isFiltered = Object.keys(choice).length > 0
  const settling = useChange()
  const returnLetters: Return = (some) =>
    settling.send(
      settleDead({
        action: 'return',
        topic,
        channel,
        ...(some === undefined ? choice : { letters: some.map(referenceTo) }),
      }),
    )
  return (
    <>
      <UnsupportedNodes topic={topic} feature="dead" />
      {isFiltered || letters.data?.count ? (
        <Filter choice={choice} onChange={setChoice} />
      ) : undefined}
      <OutcomeView of={settling} />
      <QueryResult query={letters}>
        {(data) => (
          <DeadLetterList
            topic={topic}
            channel={channel}
            choice={choice}
            letters={data}
            onReturn={settling.isPending ? undefined : returnLetters}
          />
        )}
      </QueryResult>
    </>
  )
}

interface FilterProps {
  readonly choice: DeadChoice
  readonly onChange: (choice: DeadChoice) => void
}

function Filter({ choice: { why = '', where = '' }, onChange }: FilterProps) {
  const [typed, setTyped] = useState(where)
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    onChange(choiceOf(why, typed))
  }
  return (
    <form onSubmit={submit} className={styles['filter']}>
      <Field label="Failure reason">
        <select
          className={inputClass}
          value={why}
          onChange={(event) => onChange(choiceOf(event.target.value, where))}
        >
          <option value="">any reason</option>
          {REASONS.map((reason) => (
            <option key={reason}>{reason}</option>
          ))}
        </select>
      </Field>
      <Field label="Value in the body" className={styles['where']}>
        <TextInput isMono value={typed} placeholder="json:/customer/id=c7" onText={setTyped} />
      </Field>
      <Button type="submit">Filter</Button>
    </form>
  )
}

function choiceOf(why: string, where: string): DeadChoice {
  const value = where.trim()
  return { ...(why !== '' && { why }), ...(value !== '' && { where: value }) }
}

interface DeadLetterListProps extends DeadLettersProps {
  readonly choice: DeadChoice
  readonly letters: DeadLetters
  /** Undefined while a request is pending. */
  readonly onReturn: Return | undefined
}

function DeadLetterList({ topic, channel, choice, letters, onReturn }: DeadLetterListProps) {
  const { count, messages, message, topic: deadTopic } = letters
  const [selected, setSelected] = useState(NONE)
  const mayAct = useMay('operator')
  const some = messages.filter((one) => selected.has(keyOf(one)))
  const what = some.length > 0 ? `${some.length} selected` : `all ${formatCount(count)}`
  const confirmAction = useConfirm()
  const drop = (): void =>
    confirmAction(
      some.length > 0 ? dropAction(topic, channel, some) : dropAllAction(topic, channel, choice),
    )
  const toggleSelected = (key: string): void => {
    const next = new Set(selected)
    if (!next.delete(key)) next.add(key)
    setSelected(next)
  }
  if (count === 0) {
    return (
      <>
        <Warnings message={message} />
        <NoDeadLetters topic={topic} channel={channel} choice={choice} />
      </>
    )
  }
  return (
    <>
      <Warnings message={message} />
      <p>
        <strong>{plural(count, 'dead letter')}</strong>
        {count > messages.length ? `, the oldest ${messages.length} are shown` : ''}. Fix the cause,
        then return them: they are redelivered to {channel} only.
      </p>
      {mayAct ? (
        <div className={styles['actions']}>
          <Button
            kind="primary"
            disabled={onReturn === undefined}
            onClick={() => onReturn?.(some.length > 0 ? some : undefined)}
          >
            Return {what}
          </Button>
          <Command lines={[returnCommand(topic, channel, choice, some)]} />
        </div>
      ) : undefined}
      <MessageList>
        {messages.map((letter) => (
          <DeadLetterItem
            key={keyOf(letter)}
            topic={topic}
            channel={channel}
            letter={letter}
            isSelected={selected.has(keyOf(letter))}
            onSelect={() => toggleSelected(keyOf(letter))}
            onReturn={onReturn}
          />
        ))}
      </MessageList>
      <div className={styles['actions']}>
        {mayAct ? (
          <Button kind="danger" disabled={onReturn === undefined} onClick={drop}>
            Drop {what}
          </Button>
        ) : undefined}
        {deadTopic === null ? undefined : (
          <Link to={channelPath(deadTopic, 'kept')}>Dead-letter topic: {deadTopic}</Link>
        )}
      </div>
    </>
  )
}

interface NoDeadLettersProps extends DeadLettersProps {
  readonly choice: DeadChoice
}

function NoDeadLetters({ topic, channel, choice }: NoDeadLettersProps) {
  if (Object.keys(choice).length > 0) return <Notice>No dead letter matches the filter.</Notice>
  return (
    <Notice tone="good">
      No dead letters. A message is dead-lettered when its consumer rejects it, or after{' '}
      <code>max_attempts</code> failed deliveries:{' '}
      <Link to={`${channelPath(topic, channel)}?view=settings`}>Settings</Link>
    </Notice>
  )
}

function keyOf({ node, id }: PeekedMessage): string {
  return `${node} ${id}`
}

function referenceTo({ node, id }: PeekedMessage): { node: string; id: string } {
  return { node, id }
}

function dropAction(topic: string, channel: string, letters: readonly PeekedMessage[]): Action {
  return {
    title: `Drop ${plural(letters.length, 'dead letter')} of ${topic}/${channel}?`,
    verb: 'Drop',
    change: settleDead({ action: 'drop', topic, channel, letters: letters.map(referenceTo) }),
  }
}

function dropAllAction(topic: string, channel: string, choice: DeadChoice): Action {
  const which = Object.keys(choice).length > 0 ? 'all matching' : 'all'
  return {
    title: `Drop ${which} dead letters of ${topic}/${channel}?`,
    verb: 'Drop all',
    typed: channel,
    change: settleDead({ action: 'drop', topic, channel, ...choice }),
  }
}

interface DeadLetterItemProps extends DeadLettersProps {
  readonly letter: PeekedMessage
  readonly isSelected: boolean
  readonly onSelect: () => void
  readonly onReturn: Return | undefined
}

function DeadLetterItem({
  topic,
  channel,
  letter,
  isSelected,
  onSelect,
  onReturn,
}: DeadLetterItemProps) {
  const mayAct = useMay('operator')
  const confirmAction = useConfirm()
  const { why, sentence, error, attempts, at } = causeOf(letter)
  return (
    <li className={styles['letter']}>
      {mayAct ? (
        <input
          type="checkbox"
          aria-label={`Select ${letter.id}`}
          checked={isSelected}
          onChange={onSelect}
        />
      ) : undefined}
      <MessageDetails
        message={letter}
        labels={
          <>
            <Badge tone="bad">{why}</Badge>
            <span>{attempts} attempts</span>
            {error === '' ? undefined : <span className={styles['errorPreview']}>{error}</span>}
          </>
        }
        details={
          <div className={styles['actions']}>
            <p>
              {sentence} {at === undefined ? '' : `Dead-lettered at ${formatDate(at)}.`}
            </p>
            {error === '' ? undefined : <code className={styles['error']}>{error}</code>}
            {mayAct ? (
              <Button
                kind="danger"
                aria-label={`Drop ${letter.id}`}
                onClick={() => confirmAction(dropAction(topic, channel, [letter]))}
              >
                Drop
              </Button>
            ) : undefined}
          </div>
        }
      />
      {mayAct ? (
        <div className={styles['buttons']}>
          <Button
            disabled={onReturn === undefined}
            aria-label={`Return ${letter.id}`}
            onClick={() => onReturn?.([letter])}
          >
            Return
          </Button>
        </div>
      ) : undefined}
    </li>
  )
}
