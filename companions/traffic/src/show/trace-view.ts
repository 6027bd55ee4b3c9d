import { type Publish, Publishes } from '../measure/publishes.ts'
import type { NsqEvent } from '../nsq/event.ts'
import { type EventLines, timeOfDay, connectionLabel } from './event-line.ts'
import { safe } from './safe-text.ts'
import { counted, duration, size } from './units.ts'
import type { View } from './view.ts'

const MAX_PUBLISHES = 5

/** A message id that is compared with events without allocating. */
export class MessageId {
  readonly text: string
  readonly #words: readonly number[]

  /** @param text 16 characters */
  constructor(text: string) {
    this.text = text
    const bytes = Buffer.from(text, 'latin1')
    this.#words = [0, 4, 8, 12].map((at) => bytes.readUInt32BE(at))
  }

  isOf({ hasId, id }: NsqEvent): boolean {
    // Most ids differ at their end.
    return (
      hasId &&
      id[3] === this.#words[3] &&
      id[2] === this.#words[2] &&
      id[1] === this.#words[1] &&
      id[0] === this.#words[0]
    )
  }
}

/** Follows one message: its publish, every delivery, and the outcome of each. */
export class TraceView implements View {
  readonly #id: MessageId
  readonly #write: (line: string) => void
  readonly #lines: EventLines
  readonly #publishes = new Publishes()
  #lastAt = Number.NaN

  constructor(id: string, write: (line: string) => void, lines: EventLines) {
    this.#id = new MessageId(id)
    this.#write = write
    this.#lines = lines
  }

  event(event: NsqEvent): void {
    if (event.kind === 'pub' || event.kind === 'ok') this.#publishes.add(event)
    if (!this.#id.isOf(event)) return
    if (Number.isNaN(this.#lastAt)) this.#begin(event)
    const gap = Number.isNaN(this.#lastAt) ? '' : `+${duration(event.at - this.#lastAt)}`
    this.#lastAt = event.at
    this.#write(`${gap.padStart(9)}  ${this.#lines.line(event)}`)
  }

  end(): void {
    if (Number.isNaN(this.#lastAt)) this.#write(`no message ${safe(this.#id.text)} was seen`)
  }

  #begin(event: NsqEvent): void {
    if (event.kind !== 'deliver') return
    const stamp = event.at - event.age
    const publishes = this.#publishes.of(event.topic, event.bytes, stamp)
    const indent = ' '.repeat(11)
    if (publishes.length !== 1) {
      const found = publishes.length === 0 ? 'not seen' : `one of ${publishes.length}`
      this.#write(`${indent}${timeOfDay(stamp)}  stored by nsqd; its publish: ${found}`)
    }
    for (const publish of publishes.slice(0, MAX_PUBLISHES)) {
      this.#write(`${indent}${describe(publish)}`)
    }
    this.#lastAt = stamp
  }
}

function describe({ session, command, beganAt, respondedAt, count, bytes }: Publish): string {
  const what = count === 1 ? size(bytes) : `${counted(count, 'message')}, ${size(bytes)}`
  const response = Number.isNaN(respondedAt)
    ? 'no response captured'
    : `OK after ${duration(respondedAt - beganAt)}`
  return `${timeOfDay(beganAt)}  ${connectionLabel(session)}  ${command}  ${what}  ${response}`
}
