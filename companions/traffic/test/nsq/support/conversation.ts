import type { Connection, StreamEnd } from '../../../src/tcp/stream.ts'
import { NsqDecoder } from '../../../src/nsq/decoder.ts'
import type { NsqEvent } from '../../../src/nsq/event.ts'
import type { SessionOptions } from '../../../src/nsq/session-options.ts'

/** What one side of a connection did at a time. */
export interface Step {
  readonly connection: number
  readonly side: 'client' | 'nsqd'
  /** Microseconds since 1970. */
  readonly at: number
  readonly what: Buffer | { readonly hole: number } | { readonly end: StreamEnd }
}

const TEXTS = ['command', 'topic', 'channel', 'reason', 'text'] as const
const COUNTS = ['count', 'bytes'] as const
const NUMBERS = ['latency', 'age', 'delay', 'attempts', 'touches'] as const

/** A copy of an event, without the fields that do not apply. */
export type EventCopy = Readonly<Record<string, string | number | boolean>>

export function copyEvent(event: NsqEvent): EventCopy {
  const { session, kind, at } = event
  const reported: Record<string, string | number | boolean> = {
    kind,
    connection: session.connection.number,
    at,
  }
  for (const name of TEXTS) if (event[name] !== '') reported[name] = event[name]
  if (event.hasId) reported['id'] = event.idText
  for (const name of COUNTS) if (event[name] !== 0) reported[name] = event[name]
  for (const name of NUMBERS) if (!Number.isNaN(event[name])) reported[name] = event[name]
  if (event.end > event.start) reported['body'] = Buffer.from(event.body).toString('latin1')
  if (!event.isWhole) reported['isWhole'] = false
  return reported
}

export function connectionOf(number: number, openedAt: number, isMidStream = false): Connection {
  return {
    number,
    client: { host: '127.0.0.1', port: 40_000 + number },
    nsqd: { host: '127.0.0.1', port: 4150 },
    openedAt,
    isMidStream,
  }
}

export interface DecodeOptions extends Partial<SessionOptions> {
  readonly isMidStream?: boolean
}

/** The events of a conversation. */
export function eventsOf(steps: readonly Step[], options: DecodeOptions = {}): EventCopy[] {
  const { isMidStream = false, ...sessionOptions } = options
  const events: EventCopy[] = []
  const decoder = new NsqDecoder((event) => void events.push(copyEvent(event)), {
    keptBytes: 1024 * 1024,
    ...sessionOptions,
  })
  const connections = new Map<number, ReturnType<typeof decoder.onConnection>>()
  for (const { connection, side, at, what } of steps) {
    let listener = connections.get(connection)
    if (listener === undefined) {
      listener = decoder.onConnection(connectionOf(connection, at, isMidStream))
      connections.set(connection, listener)
    }
    const direction = side === 'client' ? listener.fromClient : listener.fromNsqd
    if (Buffer.isBuffer(what)) {
      // The view is valid only during the call, so it is overwritten afterwards.
      const view = Buffer.from(what)
      direction.bytes(view, at)
      view.fill(0xff)
    } else if ('hole' in what) direction.hole(what.hole, at, true)
    else direction.end(at, what.end)
  }
  return events
}
