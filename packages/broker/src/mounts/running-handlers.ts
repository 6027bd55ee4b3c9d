// Lets consumers finish their messages before another process continues the same logs.

import type { Broker } from '../broker.ts'
import type { Clock } from '../time/clock.ts'
import type { TopicPart } from '../topic/part.ts'

const CHECK_MS = 20

/**
 * The leases that are waited for besides the plain messages. Those of plain consumers come from an
 * earlier handover, and last only as long as the consumer's connection.
 */
export type AwaitedLeases = 'none' | 'of plain consumers'

/** The shards that a node leads, as its shutdown sees them. */
interface StoppingShards {
  readonly runningHandlers: number
  beginStop(graceEndMs: number): void
}

/**
 * Pauses delivery from these logs, and waits for consumers to respond to the messages in flight. A message that times out
 * no longer counts. Returns how many are left at `endMs`.
 */
export function finishHandlers(
  clock: Clock,
  parts: () => readonly TopicPart[],
  endMs: number,
  awaited: AwaitedLeases = 'none',
): Promise<number> {
  return untilNone(clock, () => stopAndCount(parts(), awaited), endMs)
}

function stopAndCount(parts: readonly TopicPart[], awaited: AwaitedLeases): number {
  for (const part of parts) part.gate.setHandingOver(true)
  return runningHandlers(parts, awaited)
}

async function untilNone(clock: Clock, count: () => number, endMs: number): Promise<number> {
  for (;;) {
    const running = count()
    if (running === 0 || clock.now() >= endMs) return running
    await new Promise<void>((resolve) => clock.after(CHECK_MS, resolve))
  }
}

export function runningHandlers(
  parts: readonly TopicPart[],
  awaited: AwaitedLeases = 'none',
): number {
  let count = 0
  for (const part of parts) {
    count += part.gate.awaitedCount
    if (awaited !== 'of plain consumers') continue
    for (const channel of part.channels.values()) {
      if (channel.leasedCount > 0) count += channel.leases.plainCount
    }
  }
  return count
}

export function allParts(broker: Broker): TopicPart[] {
  return broker.list().flatMap(({ parts }) => parts)
}

/**
 * The first step of a graceful shutdown. Clients are still served. Shards deliver until they move, and
 * the other logs deliver nothing more that would be waited for.
 */
export async function waitOutGrace(
  broker: Broker,
  graceMs: number,
  shards: StoppingShards | undefined,
): Promise<void> {
  const { clock, logger } = broker
  const endMs = clock.now() + graceMs
  const running = (): number => {
    const staying = allParts(broker).filter(({ kind }) => kind !== 'partition')
    return stopAndCount(staying, 'none') + (shards?.runningHandlers ?? 0)
  }
  const count = running()
  if (count > 0) {
    logger.info(`SHUTDOWN: waiting up to ${graceMs / 1_000} s for ${count} messages in flight`)
  }
  shards?.beginStop(endMs)
  await outlastHandlers(broker, running, endMs)
}

/** Waits until no handler is running. Warns if the grace period of the shutdown ends first. */
export async function outlastHandlers(
  { clock, logger }: Broker,
  running: () => number,
  graceEndMs: number,
): Promise<void> {
  if ((await untilNone(clock, running, graceEndMs)) === 0) return
  logger.warn('SHUTDOWN: --shutdown-grace has passed; the messages in flight will be redelivered')
}
