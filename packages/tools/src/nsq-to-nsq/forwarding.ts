// The copy of a message that a destination gets. The source has accepted each message as work of its own, so
// the destination must not take one for another. See docs/reference/ids.md#relays-and-replays.

import { createHash } from 'node:crypto'

import { type Message, type MessageHeaders, NsqError, type Producer } from '@tsq/client'
import { suffixedId } from '@tsq/daemon'
import { parseJson } from '@tsq/daemon/json'
import { RawJson } from '@tsq/protocol'

/** Headers that the source nsqd has already acted on. */
const STRIPPED_HEADERS = new Set(['##defer', '##trace_id', '##batch', '##skip_if_taken'])
const ORIGIN_DIGITS = 8

export interface OutgoingMessage {
  readonly topic: string
  readonly body: Uint8Array
  /** Without `##id`. */
  readonly headers: MessageHeaders
  readonly id: string | undefined
  /** Names the message at its source, and is the same in each redelivery. */
  readonly origin: string
}

interface Route {
  readonly source: string
  readonly destination: string
  /** Whether other topics go to the same destination topic. An id is unique only within its own. */
  readonly isMerged: boolean
}

export function outgoingOf(message: Message, body: Uint8Array, route: Route): OutgoingMessage {
  const { '##id': id, ...others } = parseJson(message.headersText) as MessageHeaders
  const kept = Object.entries(others).filter(([name]) => !STRIPPED_HEADERS.has(name))
  const own = typeof id === 'string' ? id : undefined
  return {
    topic: route.destination,
    body,
    headers: Object.fromEntries(
      kept.map(([name, value]) => [name, new RawJson(JSON.stringify(value))]),
    ),
    id: own !== undefined && route.isMerged ? suffixedId(own, route.source) : own,
    origin: `${route.source} ${message.id} ${message.timestampNs}`,
  }
}

/**
 * Publishes a copy. If other content has its id there, the copy gets a suffix that depends only on its
 * origin, so that a retry takes the same two steps and is a duplicate.
 */
export async function forward(producer: Producer, message: OutgoingMessage): Promise<void> {
  const { topic, body, headers, id, origin } = message
  try {
    await producer.publish(topic, body, { headers, id })
  } catch (error) {
    if (id === undefined || !(error instanceof NsqError) || error.code !== 'ID_TAKEN') throw error
    const suffix = createHash('sha256').update(origin).digest('hex').slice(0, ORIGIN_DIGITS)
    await producer.publish(topic, body, { headers, id: suffixedId(id, suffix) })
  }
}
