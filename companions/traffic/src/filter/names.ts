import type { Name } from '@tsq/expression'

import { addressOf } from '../tcp/address.ts'
import type { EventView } from './event-view.ts'

const SECOND = 1_000_000

function text(read: (view: EventView) => string): Name<EventView> {
  return { type: 'text', read }
}

function number(read: (view: EventView) => number): Name<EventView> {
  return { type: 'number', read }
}

/** A condition: 0 or 1. */
function state(read: (view: EventView) => boolean): Name<EventView> {
  return number((view) => Number(read(view)))
}

const NAMES = {
  event: text(({ event }) => event.kind),
  cmd: text(({ event }) => event.command),
  topic: text(({ event }) => event.topic),
  channel: text(({ event }) => event.channel),
  id: text(({ event }) => event.idText),
  error: text(({ event }) => (event.kind === 'error' ? event.reason : '')),
  latency: number(({ event }) => event.latency / SECOND),
  age: number(({ event }) => event.age / SECOND),
  defer: number(({ event }) => event.delay / SECOND),
  attempts: number(({ event }) => event.attempts),
  bytes: number(({ event }) => event.bytes),
  n: number(({ event }) => event.count),
  rdy: number(({ event }) => event.session.readyCount),
  inflight: number(({ event }) => event.session.inFlight),
  client: text(({ event }) => addressOf(event.session.connection.client)),
  nsqd: text(({ event }) => addressOf(event.session.connection.nsqd)),
  client_id: text(({ event }) => event.session.identity?.clientId ?? ''),
  agent: text(({ event }) => event.session.identity?.userAgent ?? ''),
  conn: number(({ event }) => event.session.connection.number),
  body: text((view) => view.text),
  redelivered: state(({ event }) => event.kind === 'deliver' && event.attempts > 1),
  timeout: state(({ event }) => event.kind === 'timeout'),
  hole: state(({ event }) => event.kind === 'hole' || !event.isWhole),
  mid_stream: state(({ event }) => event.session.connection.isMidStream),
}

/** The names that a filter can use. docs/guides/companions/capturing.md describes them. */
export const filterNames: ReadonlyMap<string, Name<EventView>> = new Map(Object.entries(NAMES))
