// Events as lines of JSON. Names stay as they are: programs read them.

import type { NsqEvent } from '../nsq/event.ts'
import { addressOf as address } from '../tcp/address.ts'
import { safeJson } from './safe-text.ts'
import { type BodyOptions, shownBodies } from './shown-body.ts'

/** One line, without its end. Fields that don't apply are left out. Times and durations are nanoseconds. */
export function jsonLine(event: NsqEvent, bodies: BodyOptions): string {
  const { kind, session } = event
  const { connection, identity } = session
  const isPublish = kind === 'pub' || (kind === 'ok' && event.command.includes('PUB'))
  const shown = shownBodies(event, bodies)
  const isBatch = event.command === 'MPUB'
  const bodyName = `${isBatch ? 'bodies' : 'body'}${shown.isHex ? '_hex' : ''}`
  const json = JSON.stringify({
    // More than a number of JSON can hold.
    t: `${event.at}000`,
    ev: kind,
    conn: connection.number,
    client: address(connection.client),
    nsqd: address(connection.nsqd),
    client_id: identity?.clientId || undefined,
    cmd: event.command || undefined,
    topic: event.topic || undefined,
    channel: event.channel || undefined,
    id: event.idText || undefined,
    latency_ns: nanoseconds(event.latency),
    age_ns: nanoseconds(event.age),
    defer_ns: nanoseconds(event.delay),
    attempts: known(event.attempts),
    touches: known(event.touches),
    n: isPublish ? event.count : undefined,
    rdy: kind === 'rdy' ? event.count : undefined,
    in_flight: kind === 'close' || kind === 'rdy' ? session.inFlight : undefined,
    bytes: event.bytes || undefined,
    error: kind === 'error' ? event.reason : undefined,
    reason: kind === 'error' ? undefined : event.reason || undefined,
    text: event.text || undefined,
    mid_stream: kind === 'open' && connection.isMidStream ? true : undefined,
    user_agent: kind === 'identify' ? identity?.userAgent : undefined,
    ...(shown.bodies.length > 0 && { [bodyName]: isBatch ? shown.bodies : shown.bodies[0] }),
    body_cut: shown.isCut ? true : undefined,
  })
  return safeJson(json)
}

function nanoseconds(us: number): number | undefined {
  return Number.isNaN(us) ? undefined : Math.round(us * 1_000)
}

function known(value: number): number | undefined {
  return Number.isNaN(value) ? undefined : value
}

export { address }
