// Compares the events of a damaged capture with those of the intact one.

import assert from 'node:assert/strict'

import { eventsOf, type EventCopy, type Step } from './conversation.ts'

/** Events whose size comes from an earlier event, which may be missing. */
const LATER = new Set(['ok', 'fin', 'req', 'touch'])

/** Identifies an event by the fields that a loss cannot affect. */
function identityOf({ kind, at, id = '', command = '', bytes = 0 }: EventCopy): string {
  const known = kind === 'ok' ? '' : command
  return [kind, at, id, known, LATER.has(String(kind)) ? 0 : bytes].join(' ')
}

export interface Truth {
  readonly events: readonly EventCopy[]
  readonly byIdentity: ReadonlyMap<string, readonly EventCopy[]>
}

export function truthOf(steps: readonly Step[]): Truth {
  return truthIn(eventsOf(steps, { keptBytes: 0 }))
}

export function truthIn(events: readonly EventCopy[]): Truth {
  const byIdentity = new Map<string, EventCopy[]>()
  for (const event of events) {
    const key = identityOf(event)
    byIdentity.set(key, [...(byIdentity.get(key) ?? []), event])
  }
  return { events, byIdentity }
}

/** Events about the capture rather than the protocol. */
export const CAPTURE_EVENTS = new Set(['open', 'hole', 'desync', 'resync'])

/** Fails for a false event, or for a wrong latency or topic. */
export function assertNoFalseEvents(
  reported: readonly EventCopy[],
  truth: Truth,
  where: string,
): void {
  for (const event of reported) {
    if (CAPTURE_EVENTS.has(String(event.kind))) continue
    const same = truth.byIdentity.get(identityOf(event)) ?? []
    // Build the long message only on failure.
    if (same.length === 0) assert.fail(`${where}: reported ${JSON.stringify(event)}`)
    const { latency, topic } = event
    const isRight = same.some(
      (one) =>
        (latency === undefined || one.latency === latency) &&
        (topic === '?' || topic === undefined || one.topic === topic),
    )
    if (isRight) continue
    assert.fail(`${where}: reported ${JSON.stringify(event)} instead of ${JSON.stringify(same)}`)
  }
}
