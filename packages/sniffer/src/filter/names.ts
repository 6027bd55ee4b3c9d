import type { Name } from '@tsq/expression'

import { addressOf } from '../tcp/address.ts'
import type { EventView } from './event-view.ts'

const SECOND = 1_000_000

interface Described {
  readonly name: Name<EventView>
  /** For the reference page. */
  readonly doc: string
}

function text(read: (view: EventView) => string, doc: string): Described {
  return { name: { type: 'text', read }, doc }
}

function number(read: (view: EventView) => number, doc: string): Described {
  return { name: { type: 'number', read }, doc }
}

/** A condition: 0 or 1. */
function state(read: (view: EventView) => boolean, doc: string): Described {
  return number((view) => Number(read(view)), doc)
}

/** The names that a filter can use. */
export const FILTER_NAMES: Readonly<Record<string, Described>> = {
  event: text(
    ({ event }) => event.kind,
    'kind of event: `open` `close` `identify` `auth` `sub` `pub` `ok` `deliver` `fin` `req` `touch` `rdy` `heartbeat` `nop` `cls` `register` `unregister` `ping` `error` `timeout` `hole` `desync` `resync` `encrypted`',
  ),
  cmd: text(
    ({ event }) => event.command,
    'the command, or the one being responded to: `PUB`, `FIN`',
  ),
  topic: text(({ event }) => event.topic, 'topic'),
  channel: text(({ event }) => event.channel, 'channel; empty for publishes'),
  id: text(({ event }) => event.idText, "the message's id"),
  error: text(
    ({ event }) => (event.kind === 'error' ? event.reason : ''),
    'the code of an error, such as `E_FIN_FAILED`',
  ),
  latency: number(
    ({ event }) => event.latency / SECOND,
    'time from a delivery to FIN, REQ or TOUCH, or from a command to its response',
  ),
  age: number(({ event }) => event.age / SECOND, 'time from the publish to this delivery'),
  defer: number(({ event }) => event.delay / SECOND, 'delay requested by DPUB or REQ'),
  attempts: number(({ event }) => event.attempts, 'deliveries of the message so far'),
  bytes: number(({ event }) => event.bytes, 'size of the body, or of a hole'),
  n: number(({ event }) => event.count, 'messages in a publish'),
  rdy: number(({ event }) => event.session.readyCount, "the connection's RDY count"),
  inflight: number(({ event }) => event.session.inFlight, 'messages in flight on the connection'),
  client: text(
    ({ event }) => addressOf(event.session.connection.client),
    "the client's address and port",
  ),
  nsqd: text(({ event }) => addressOf(event.session.connection.nsqd), "nsqd's address and port"),
  client_id: text(({ event }) => event.session.identity?.clientId ?? '', 'from IDENTIFY'),
  agent: text(({ event }) => event.session.identity?.userAgent ?? '', 'from IDENTIFY'),
  conn: number(({ event }) => event.session.connection.number, 'number of the connection'),
  body: text((view) => view.text, 'the body as text; `body.json.PATH` for a value in it'),
  redelivered: state(
    ({ event }) => event.kind === 'deliver' && event.attempts > 1,
    'a delivery that is not the first',
  ),
  timeout: state(({ event }) => event.kind === 'timeout', 'the message timed out'),
  hole: state(
    ({ event }) => event.kind === 'hole' || !event.isWhole,
    'bytes of it are missing from the capture',
  ),
  mid_stream: state(
    ({ event }) => event.session.connection.isMidStream,
    'the connection was open before the capture began',
  ),
}

export const filterNames: ReadonlyMap<string, Name<EventView>> = new Map(
  Object.entries(FILTER_NAMES).map(([key, { name }]) => [key, name]),
)
