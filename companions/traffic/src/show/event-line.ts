// Formats events as human-readable lines.

import type { Colour, Painter } from '@tsq/daemon/command'

import type { EventKind, NsqEvent, SessionState } from '../nsq/event.ts'
import { addressOf } from '../tcp/address.ts'
import { safe } from './safe-text.ts'
import { type BodyOptions, shownBodies } from './shown-body.ts'
import { counted, duration, size } from './units.ts'

const VERB_WIDTH = 8
const MAX_COLUMN_WIDTH = 48

/** Keeps columns aligned by widening them as longer values appear. */
export class EventLines {
  readonly #paint: Painter
  readonly #bodies: BodyOptions
  #labelWidth = 0
  #whereWidth = 0

  constructor(paint: Painter, bodies: BodyOptions) {
    this.#paint = paint
    this.#bodies = bodies
  }

  line(event: NsqEvent): string {
    const label = connectionLabel(event.session)
    const channel = event.channel === '' ? '' : `/${event.channel}`
    const where = safe(`${event.topic}${channel}`)
    this.#labelWidth = Math.min(MAX_COLUMN_WIDTH, Math.max(this.#labelWidth, label.length))
    this.#whereWidth = Math.min(MAX_COLUMN_WIDTH, Math.max(this.#whereWidth, where.length))
    const [verb = event.command, colour] = VERBS[event.kind]
    const details = [safe(event.idText), DETAILS[event.kind](event), this.#body(event)].filter(
      Boolean,
    )
    const columns = [
      this.#paint(timeOfDay(event.at), 'dim'),
      label.padEnd(this.#labelWidth),
      ...(this.#whereWidth === 0 ? [] : [where.padEnd(this.#whereWidth)]),
      this.#paint(details.length === 0 ? verb : verb.padEnd(VERB_WIDTH), colour),
      ...details,
    ]
    return columns.join('  ')
  }

  #body(event: NsqEvent): string {
    if (event.kind !== 'pub' && event.kind !== 'deliver') return ''
    const shown = shownBodies(event, this.#bodies)
    if (shown.bodies.length === 0) return ''
    const texts = shown.bodies.map(shown.isHex ? (hex) => `0x${hex}` : safe)
    return this.#paint(`${texts.join(' | ')}${shown.isCut ? '…' : ''}`, 'dim')
  }
}

/** Such as `#2 billing 10.0.0.7:40001`. */
export function connectionLabel({ connection, identity }: SessionState): string {
  const name = identity?.clientId ? `${safe(identity.clientId)} ` : ''
  return `#${connection.number} ${name}${addressOf(connection.client)}`
}

/** Local time with milliseconds. */
export function timeOfDay(at: number): string {
  const date = new Date(Math.floor(at / 1_000))
  return `${date.toTimeString().slice(0, 8)}.${String(date.getMilliseconds()).padStart(3, '0')}`
}

/** The label and colour of each event. An undefined label means the command's name. */
const VERBS: Readonly<Record<EventKind, readonly [word: string | undefined, Colour]>> = {
  open: ['open', 'dim'],
  close: ['close', 'dim'],
  identify: [undefined, 'blue'],
  auth: [undefined, 'blue'],
  sub: [undefined, 'blue'],
  pub: [undefined, 'green'],
  ok: ['OK', 'dim'],
  deliver: ['MSG', 'cyan'],
  fin: [undefined, 'green'],
  req: [undefined, 'yellow'],
  touch: [undefined, 'yellow'],
  rdy: [undefined, 'blue'],
  heartbeat: ['heartbeat', 'dim'],
  nop: [undefined, 'dim'],
  cls: [undefined, 'blue'],
  register: [undefined, 'green'],
  unregister: [undefined, 'yellow'],
  ping: [undefined, 'dim'],
  error: ['error', 'red'],
  timeout: ['timeout', 'red'],
  hole: ['hole', 'red'],
  desync: ['lost', 'red'],
  resync: ['found', 'dim'],
  encrypted: ['TLS', 'dim'],
}

const nothing = (): string => ''

const DETAILS: Readonly<Record<EventKind, (event: NsqEvent) => string>> = {
  open: ({ session }) => (session.connection.isMidStream ? 'opened before the capture' : ''),
  close: ({ reason, count }) =>
    joined(ENDS[reason], count > 0 && `with ${counted(count, 'message')} in flight`),
  identify: ({ session }) => safe(session.identity?.userAgent ?? ''),
  auth: nothing,
  sub: nothing,
  pub: ({ command, count, bytes, delay }) =>
    joined(
      !Number.isNaN(delay) && `in ${duration(delay)},`,
      command.startsWith('M') && `${counted(count, 'message')},`,
      size(bytes),
    ),
  ok: ({ command, latency }) => joined(command, after(latency)),
  deliver: ({ attempts, age, bytes }) =>
    joined(attempts > 1 && `attempts ${attempts},`, `age ${duration(age)},`, size(bytes)),
  fin: ({ latency, touches }) =>
    joined(Number.isNaN(latency) ? 'delivery not seen' : duration(latency), touched(touches)),
  req: ({ delay, latency, touches }) =>
    joined(`+${duration(delay)}`, after(latency), touched(touches)),
  touch: ({ latency }) => after(latency),
  rdy: ({ count, session }) =>
    joined(String(count), session.inFlight > 0 && `(${session.inFlight} in flight)`),
  heartbeat: nothing,
  nop: ({ latency }) => after(latency),
  cls: nothing,
  register: nothing,
  unregister: nothing,
  ping: nothing,
  error: ({ reason, text }) => safe(`${reason} ${text}`),
  timeout: ({ latency, touches }) => joined(`no response ${after(latency)}`, touched(touches)),
  hole: ({ bytes }) => `${size(bytes)} not captured`,
  desync: ({ reason }) =>
    `lost track of the ${reason} side; searching for the next command or frame`,
  resync: ({ bytes }) => (bytes > 0 ? `${size(bytes)} skipped` : ''),
  encrypted: ({ reason, text }) => safe(joined(reason, text)),
}

/** Labels for the ends of a connection other than a normal close. */
const ENDS: Readonly<Record<string, string>> = {
  rst: 'reset',
  idle: 'no end seen',
  'capture-end': 'the capture ended',
}

function after(latency: number): string {
  return Number.isNaN(latency) ? '' : `after ${duration(latency)}`
}

function touched(touches: number): string {
  return touches > 0 ? `${touches} touch${touches === 1 ? '' : 'es'}` : ''
}

function joined(...parts: readonly (string | false | undefined)[]): string {
  return parts.filter(Boolean).join(' ')
}
