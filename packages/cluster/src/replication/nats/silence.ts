// A server whose machine has failed closes no connection. The library's pings notice that only after many seconds, because they must
// allow for a pong that is queued behind large reads. A connection on which nothing at all arrives can be given up sooner.

import type { Socket } from 'node:net'

import type { NatsConnection } from '@nats-io/transport-node'

import { CONNECTION_CHECK_MS, UNANSWERED_CHECKS } from '../../detection/times.ts'

/** The library's statistics count only whole messages, and one record can take seconds on a slow link. Its socket is not public. */
function receivedBy(connection: Pick<NatsConnection, 'stats'>): number {
  const { protocol } = connection as { protocol?: { transport?: { socket?: Socket } } }
  return protocol?.transport?.socket?.bytesRead ?? connection.stats().inMsgs
}

/**
 * Pings a connection that has received nothing lately, and calls back for every 2 s after the ping
 * in which nothing arrives. The first call thus comes up to 3 s after the last byte.
 */
export function watchSilence(
  connection: Pick<NatsConnection, 'stats' | 'flush' | 'closed'>,
  onSilent: () => void,
): void {
  let received = -1
  /** Since the ping; undefined while there is none. */
  let checks: number | undefined
  const timer = setInterval(() => {
    const total = receivedBy(connection)
    if (total !== received) {
      received = total
      checks = undefined
    } else if (checks === undefined) {
      checks = 0
      connection.flush().then(
        () => (checks = undefined),
        () => undefined,
      )
    } else if (++checks % UNANSWERED_CHECKS === 0) {
      onSilent()
    }
  }, CONNECTION_CHECK_MS)
  void connection.closed().then(() => clearInterval(timer))
}
