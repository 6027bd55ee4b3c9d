// Hot: every event.

import { MESSAGE_ID_BYTES, readUint32 } from '@tsq/protocol'

import type { Body } from '../body.ts'
import type { EventKind, NsqEvent, SessionState } from '../event.ts'
import type { InFlight } from '../pending/in-flight.ts'
import type { ResponseMatcher } from '../pending/response-matcher.ts'

const ID_WORDS = MESSAGE_ID_BYTES / 4

/** Fills in the decoder's one event object for a session: `begin`, any setters, then `emit`. */
export class EventWriter {
  readonly #session: SessionState
  readonly #deliveries: InFlight
  readonly #responses: ResponseMatcher
  readonly #event: NsqEvent
  readonly #listener: (event: NsqEvent) => void

  constructor(
    session: SessionState & { deliveries: InFlight; responses: ResponseMatcher },
    event: NsqEvent,
    listener: (event: NsqEvent) => void,
  ) {
    this.#session = session
    this.#deliveries = session.deliveries
    this.#responses = session.responses
    this.#event = event
    this.#listener = listener
  }

  begin(kind: EventKind, at: number): NsqEvent {
    const event = this.#event
    event.begin(kind, this.#session, at)
    event.topic = this.#session.topic
    event.channel = this.#session.channel
    return event
  }

  emit(): void {
    this.#listener(this.#event)
  }

  setId(source: Buffer, idAt: number): void {
    const { id } = this.#event
    for (let word = 0; word < ID_WORDS; word++) id[word] = readUint32(source, idAt + 4 * word)
    this.#event.hasId = true
  }

  /** @param skipped bytes at the beginning that are not shown. */
  setBody(body: Body, skipped: number): void {
    const event = this.#event
    event.source = body.source
    event.start = Math.min(body.start + skipped, body.end)
    event.end = body.end
    event.isWhole = body.isWhole
  }

  describeFlight(position: number, at: number): void {
    if (position === -1) return
    const { table } = this.#deliveries
    const event = this.#event
    event.latency = at - table.deliveredAt[position]!
    event.attempts = table.attempts[position]!
    event.touches = table.touches[position]!
    event.bytes = table.bytes[position]!
  }

  /** Matches a response to its command, and copies the command's details into the event. */
  describeResponse(at: number): void {
    const position = this.#responses.matchResponse(at)
    if (position === -1) return
    const { pending } = this.#responses
    const event = this.#event
    event.command = pending.command[position]!
    event.latency = at - pending.sentAt[position]!
    event.count = pending.count[position]!
    event.bytes = pending.bytes[position]!
    event.tag = pending.tag[position]!
    const topic = pending.topic[position]!
    if (topic === '') return
    event.topic = topic
    event.channel = ''
  }
}
