// Formats events as JSON Lines. The field names are a public interface.

import type { NsqEvent } from '../nsq/event.ts'
import { addressOf } from '../tcp/address.ts'
import { safeJson } from './safe-text.ts'
import { type BodyOptions, shownBodies } from './shown-body.ts'
import { nanoseconds } from './units.ts'

/** Returns one line without a line break. Fields that do not apply are omitted. Times are in nanoseconds. */
export function jsonLine(event: NsqEvent, bodies: BodyOptions): string {
  const { kind, session } = event
  const { connection, identity } = session
  const isPublish = kind === 'pub' || (kind === 'ok' && event.command.includes('PUB'))
  const shown = shownBodies(event, bodies)
  const isBatch = event.command === 'MPUB'
  const bodyName = `${isBatch ? 'bodies' : 'body'}${shown.isHex ? '_hex' : ''}`
  const json = JSON.stringify({
    // A JSON number would lose digits.
    t: `${event.at}000`,
    ev: kind,
    conn: connection.number,
    client: addressOf(connection.client),
    nsqd: addressOf(connection.nsqd),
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

function known(value: number): number | undefined {
  return Number.isNaN(value) ? undefined : value
}
