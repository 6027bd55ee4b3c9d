// Lets a shutdown answer the publishes that wait for a sync or a replica.

import { allParts, type Broker } from '@tsq/broker'

import type { Sessions } from './sessions.ts'

const CHECK_MS = 20

/**
 * Whether a publish still waits for its response. The logs know of publishes over HTTP, and the
 * sessions of publishes that were forwarded to another node.
 */
export function hasPendingPublishes(broker: Broker, sessions: Sessions): boolean {
  return (
    allParts(broker).some(({ intake }) => intake.hasWaiters) ||
    [...sessions].some(({ hasPendingReplies }) => hasPendingReplies)
  )
}

/** Resolves when every publish has its response, or at `endMs`. */
export async function finishPublishes(
  broker: Broker,
  sessions: Sessions,
  endMs: number,
): Promise<void> {
  const { clock, logger } = broker
  while (hasPendingPublishes(broker, sessions)) {
    if (clock.now() >= endMs) {
      logger.warn('SHUTDOWN: --shutdown-grace has passed; some publishes may get no response')
      return
    }
    await new Promise<void>((resolve) => clock.after(CHECK_MS, resolve))
  }
}
