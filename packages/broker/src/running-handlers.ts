// Lets consumers finish their messages before another process continues the same logs.

import type { Broker } from './broker.ts'
import type { Clock } from './clock.ts'
import type { TopicPart } from './topic/part.ts'

const CHECK_MS = 20

/**
 * Pauses delivery from these logs, and waits for consumers to respond to the messages in flight. A message that times out
 * no longer counts. Returns how many are left at `endMs`.
 */
export async function finishHandlers(
  clock: Clock,
  parts: () => readonly TopicPart[],
  endMs: number,
): Promise<number> {
  for (;;) {
    for (const part of parts()) part.setHandingOver(true)
    const running = runningHandlers(parts())
    if (running === 0 || clock.now() >= endMs) return running
    await new Promise<void>((resolve) => clock.after(CHECK_MS, resolve))
  }
}

export function runningHandlers(parts: readonly TopicPart[]): number {
  return parts.reduce((sum, part) => sum + part.awaitedCount, 0)
}

export function allParts(broker: Broker): TopicPart[] {
  return broker.list().flatMap(({ parts }) => parts)
}

/** The first step of a graceful shutdown. Clients are still served, and shards move as soon as their own handlers have finished. */
export async function waitOutGrace(
  broker: Broker,
  graceMs: number,
  shards: { beginStop(graceEndMs: number): void } | undefined,
): Promise<void> {
  const { clock, logger } = broker
  const endMs = clock.now() + graceMs
  const parts = (): TopicPart[] => allParts(broker)
  const running = runningHandlers(parts())
  if (running > 0) {
    logger.info(`SHUTDOWN: waiting up to ${graceMs / 1_000} s for ${running} messages in flight`)
  }
  shards?.beginStop(endMs)
  if ((await finishHandlers(clock, parts, endMs)) === 0) return
  logger.warn('SHUTDOWN: --shutdown-grace has passed; the messages in flight will be redelivered')
}
