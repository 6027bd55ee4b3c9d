// Live messages, through an ephemeral channel that exists only while the tail is open.

import { useEffect, useState, type FormEvent } from 'react'
import { Badge, Button, Field, inputClass, Notice } from '@tsq/ui'
import { formatCount, plural } from '@tsq/ui/format'

import type { TailedMessage } from '../../../../src/api.ts'
import { apiUrl, refusalOf } from '../../api/client.ts'
import { asSentence, explain } from '../../lib/explain.ts'
import { formText } from '../../lib/form-text.ts'
import { Message, MessageList } from './message.tsx'
import styles from './messages.module.css'

/** Maximum number of messages shown. */
const MAX_SHOWN = 100
const MAX_PROBLEMS = 10
const RATES = [1, 5, 10, 50]
/** Interval between renders, so that a burst causes one render rather than one per message. */
const DRAW_MS = 200

interface TailOf {
  readonly topic: string
  readonly filter: string
  readonly rate: number
}

interface Tailed {
  readonly messages: readonly (TailedMessage & { readonly key: number })[]
  readonly total: number
  readonly skipped: number
  readonly state: 'connecting' | 'open' | 'ended' | 'stopped'
  /** Why messages of some nodes are missed. */
  readonly problems: readonly string[]
  /** Why the server refused the tail. */
  readonly refusal?: string
}

const NOTHING: Tailed = { messages: [], total: 0, skipped: 0, problems: [], state: 'connecting' }

/** The messages received since the tail started. A restart mounts a new component. */
function useTail({ topic, filter, rate }: TailOf, isStopped: boolean): Tailed {
  const [tailed, setTailed] = useState(NOTHING)
  useEffect(() => {
    if (isStopped) return
    let received: TailedMessage[] = []
    let skipped = 0
    let total = 0
    let isOpen = false
    const url = apiUrl('/tail', { topic, filter, rate: String(rate) })
    const events = new EventSource(url)
    events.addEventListener('message', (event: MessageEvent) => {
      received.push(JSON.parse(String(event.data)) as TailedMessage)
    })
    events.addEventListener('skipped', (event: MessageEvent) => {
      skipped += (JSON.parse(String(event.data)) as { count: number }).count
    })
    events.addEventListener('problem', (event: MessageEvent) => {
      const { message } = JSON.parse(String(event.data)) as { message: string }
      setTailed((was) => ({
        ...was,
        problems: [...new Set([...was.problems, message])].slice(-MAX_PROBLEMS),
      }))
    })
    events.addEventListener('open', () => {
      isOpen = true
      setTailed((was) => ({ ...was, state: 'open' }))
    })
    events.addEventListener('error', () => {
      // Do not reconnect automatically: the server ends tails that were left open.
      events.close()
      setTailed((was) => ({ ...was, state: 'ended' }))
      if (isOpen) return
      void refusalOf(url).then((refusal) => setTailed((was) => ({ ...was, refusal })))
    })
    const timer = setInterval(() => {
      const first = total
      const fresh = received.map((one, i) => ({ ...one, key: first + i })).toReversed()
      total += received.length
      received = []
      const now = { total, skipped }
      setTailed((was) =>
        fresh.length === 0 && was.skipped === now.skipped
          ? was
          : { ...was, ...now, messages: [...fresh, ...was.messages].slice(0, MAX_SHOWN) },
      )
    }, DRAW_MS)
    return () => {
      events.close()
      clearInterval(timer)
    }
  }, [topic, filter, rate, isStopped])
  return isStopped ? { ...tailed, state: 'stopped' } : tailed
}

export function Tail({ topic }: { readonly topic: string }) {
  const [started, setStarted] = useState<
    TailOf & { readonly run: number; readonly isStopped?: true }
  >()
  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault()
    const form = new FormData(event.currentTarget)
    setStarted({
      topic,
      filter: formText(form, 'filter'),
      rate: Number(formText(form, 'rate')),
      run: (started?.run ?? 0) + 1,
    })
  }
  return (
    <>
      <form onSubmit={submit} className={styles['tools']}>
        <Field label="Only bodies with this text">
          <input className={inputClass} name="filter" data-search="" autoComplete="off" />
        </Field>
        <Field label="Maximum messages per second">
          <select className={inputClass} name="rate" defaultValue={10}>
            {RATES.map((rate) => (
              <option key={rate}>{rate}</option>
            ))}
          </select>
        </Field>
        <Button type="submit" kind="primary">
          {started === undefined ? 'Start' : 'Restart'}
        </Button>
        <Button
          disabled={started === undefined || started.isStopped}
          onClick={() => setStarted({ ...started!, isStopped: true })}
        >
          Stop
        </Button>
      </form>
      {started === undefined ? (
        <Notice>
          Shows messages as they are published, through an ephemeral channel of its own: no other
          channel misses anything.
        </Notice>
      ) : (
        <RunningTail key={started.run} of={started} isStopped={started.isStopped === true} />
      )}
    </>
  )
}

interface Held {
  readonly messages: Tailed['messages']
  readonly openKeys: readonly number[]
}

function RunningTail({ of, isStopped }: { readonly of: TailOf; readonly isStopped: boolean }) {
  const tailed = useTail(of, isStopped)
  // While a message is expanded the list stands still, or new messages would push it out.
  const [held, setHeld] = useState<Held>()
  const shown = held?.messages ?? tailed.messages
  const toggle = (key: number, isOpen: boolean): void =>
    setHeld((was) => {
      const others = was?.openKeys.filter((one) => one !== key) ?? []
      const openKeys = isOpen ? [...others, key] : others
      return openKeys.length === 0 ? undefined : { messages: shown, openKeys }
    })
  return (
    <>
      <p role="status">
        <TailState tailed={tailed} />
        {held === undefined ? '' : '. The list is paused while a message is expanded.'}
      </p>
      {tailed.refusal === undefined ? undefined : (
        <Notice tone="bad">{explain(tailed.refusal)}</Notice>
      )}
      {tailed.problems.length === 0 ? undefined : (
        <Notice tone="warn">
          {[...tailed.problems.map(asSentence), 'Press Restart when the nodes are back.'].join(
            '\n',
          )}
        </Notice>
      )}
      {tailed.state === 'open' && tailed.total === 0 ? (
        <Notice>Waiting for messages…</Notice>
      ) : undefined}
      <MessageList>
        {shown.map((message) => (
          <Message
            key={message.key}
            message={message}
            onToggle={(isOpen) => toggle(message.key, isOpen)}
          />
        ))}
      </MessageList>
    </>
  )
}

const STATE_TEXTS = {
  connecting: 'connecting',
  open: 'live',
  ended: 'ended',
  stopped: 'stopped',
} as const

function TailState({ tailed: { state, total, skipped, problems } }: { readonly tailed: Tailed }) {
  const isPartial = state === 'open' && problems.length > 0
  return (
    <>
      <Badge tone={state === 'open' && !isPartial ? 'good' : 'warn'}>
        {isPartial ? 'misses some nodes' : STATE_TEXTS[state]}
      </Badge>{' '}
      {plural(total, 'message')}
      {skipped > 0 ? `, ${formatCount(skipped)} skipped` : ''}
    </>
  )
}
