// Shows waiting, in-flight and deferred messages without consuming them.

import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Badge, Button, Field, inputClass, Notice, Segments } from '@tsq/ui'
import { formatSpan, plural } from '@tsq/ui/format'

import type { CancelRequest, MessageState, PeekedMessage, PeekResult } from '../../../../src/api.ts'
import { cancelMessage } from '../../api/actions.ts'
import { peekQuery } from '../../api/queries.ts'
import { maySee } from '../../lib/roles.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useParams } from '../../state/location.ts'
import { useMay, useSession } from '../../state/session.tsx'
import { Message, MessageList } from './message.tsx'
import styles from './messages.module.css'
import { QueryResult, Warnings } from '../ui.tsx'

const STATES = [
  { value: 'waiting', label: 'Waiting' },
  { value: 'in_flight', label: 'In flight' },
  { value: 'deferred', label: 'Deferred' },
] as const
const LIMITS = [10, 50, 100]

interface PeekProps {
  readonly topic: string
  /** The selectable channels. Without any, messages wait in the topic itself. */
  readonly channels: readonly string[]
  readonly nodes: readonly string[]
}

/** Whether the user may see messages and any node supports `/peek`, which nsqd 1.3.0 lacks. Fetched once per visit. */
export function useHasPeek({ topic, channels, nodes }: PeekProps): boolean {
  const isAllowed = maySee(useSession(), 'operator')
  const { data } = useQuery({
    ...peekQuery({ topic, channel: channels[0], state: 'waiting', limit: 1 }),
    enabled: isAllowed && nodes.length > 0,
    staleTime: Infinity,
  })
  return data !== undefined && data.unsupported.length < nodes.length
}

export function Peek({ topic, channels, nodes }: PeekProps) {
  const [params, change] = useParams()
  const [limit, setLimit] = useState(LIMITS[0]!)
  const state = STATES.find(({ value }) => value === params.get('state'))?.value ?? 'waiting'
  const node = params.get('node') ?? undefined
  const channel = channels.find((one) => one === params.get('channel')) ?? channels[0]
  const peek = useQuery({
    ...peekQuery({ topic, channel, node, state, limit }),
    placeholderData: keepPreviousData,
    staleTime: 0,
  })
  return (
    <>
      <div className={styles['tools']}>
        <Segments
          label="State of the messages"
          value={state}
          choices={STATES}
          onChoose={(next) => change({ state: next })}
        />
        {channels.length > 1 ? (
          <Field label="Channel">
            <select
              className={inputClass}
              value={channel}
              onChange={(event) => change({ channel: event.target.value })}
            >
              {channels.map((one) => (
                <option key={one}>{one}</option>
              ))}
            </select>
          </Field>
        ) : undefined}
        <Field label="Node">
          <select
            className={inputClass}
            value={node ?? ''}
            onChange={(event) => change({ node: event.target.value })}
          >
            <option value="">All nodes</option>
            {nodes.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        </Field>
        <Field label="Limit">
          <select
            className={inputClass}
            value={limit}
            onChange={(event) => setLimit(Number(event.target.value))}
          >
            {LIMITS.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        </Field>
        <Button onClick={() => void peek.refetch()} disabled={peek.isFetching}>
          Refresh list
        </Button>
      </div>
      <QueryResult query={peek}>
        {(data) => <Peeked topic={topic} result={data} at={peek.dataUpdatedAt} />}
      </QueryResult>
    </>
  )
}

interface PeekedProps {
  readonly topic: string
  readonly result: PeekResult
  /** When the result was fetched, in milliseconds. */
  readonly at: number
}

function Peeked({ topic, result, at }: PeekedProps) {
  const mayAct = useMay('operator')
  const { messages, unsupported, message } = result
  return (
    <>
      <Warnings message={message} />
      {unsupported.length === 0 ? undefined : (
        <Notice>These nodes cannot show messages: {unsupported.join(', ')}</Notice>
      )}
      {messages.length === 0 ? (
        <Notice>No such message.</Notice>
      ) : (
        <>
          <p role="status">{plural(messages.length, 'message')}, shown without being consumed.</p>
          <MessageList>
            {messages.map((one) => (
              <Message
                key={`${one.node} ${one.id} ${one.state}`}
                message={one}
                labels={<StateLabel message={one} at={at} />}
                action={
                  mayAct && one.state === 'deferred' ? (
                    <CancelButton request={{ topic, id: one.id, node: one.node }} />
                  ) : undefined
                }
              />
            ))}
          </MessageList>
        </>
      )}
    </>
  )
}

export function CancelButton({
  request,
  name,
  noun = 'message',
  onDone,
}: {
  readonly request: CancelRequest
  /** The id that the user knows it by, if that is not the one in the request. */
  readonly name?: string
  readonly noun?: 'message' | 'job'
  readonly onDone?: () => void
}) {
  const id = name ?? ('id' in request ? request.id : request.publish_id)
  const confirmAction = useConfirm()
  const confirm = (): void =>
    confirmAction({
      title: `Cancel ${noun} ${id}?`,
      verb: `Cancel ${noun}`,
      dismiss: 'Keep it',
      change: cancelMessage(request),
      onDone,
    })
  return (
    <Button kind="danger" aria-label={`Cancel ${id}`} onClick={confirm}>
      Cancel
    </Button>
  )
}

const STATE_TEXTS: Readonly<Record<MessageState, string>> = {
  waiting: 'waiting',
  in_flight: 'in flight',
  deferred: 'deferred',
}

interface StateLabelProps {
  readonly message: PeekedMessage
  readonly at: number
}

function StateLabel({ message: { state, due, client }, at }: StateLabelProps) {
  return (
    <>
      <Badge tone={state === 'waiting' ? 'plain' : 'warn'}>{STATE_TEXTS[state]}</Badge>
      {due === undefined ? undefined : (
        <span>
          {state === 'deferred' ? 'due' : 'times out'} in {formatSpan(due - at)}
        </span>
      )}
      {client === undefined ? undefined : <span>at {client}</span>}
    </>
  )
}
