// What concerns a queue as a whole: pausing it, and holding it back.

import { complete } from './connection/failures.ts'
import type { QueueConnector } from './connector.ts'

/** A longer hold stands for "until further notice", and may exceed the durations that nsqd reads. */
const MAX_CORRECTED_HOLD_MS = 3_650 * 86_400_000

export async function setPaused(
  connector: QueueConnector,
  topic: string,
  paused: boolean,
): Promise<void> {
  const method = paused ? 'pauseChannel' : 'unpauseChannel'
  await connector.request(async ({ admin }) =>
    complete(await admin[method](topic, connector.channel)),
  )
}

/**
 * @param untilMs in Unix ms; null ends the hold.
 * @param isDuration whether that was computed from this process's clock, which may be wrong.
 */
export async function holdUntil(
  connector: QueueConnector,
  untilMs: number | null,
  isDuration: boolean,
): Promise<void> {
  const time = untilMs === null ? null : new Date(untilMs).toISOString()
  const { settings } = await connector.amend(() => {
    const leftMs = Math.ceil((untilMs ?? 0) - connector.nowMs)
    const isCorrected = isDuration && leftMs <= MAX_CORRECTED_HOLD_MS
    return {
      settings: { hold_until: time },
      holdForMs: isCorrected ? Math.max(leftMs, 0) : undefined,
    }
  })
  const effective = settings['hold_until']!
  // A longer hold always applies, but only an operator can end an operator's hold.
  if (untilMs === null && Date.parse(effective) > connector.nowMs)
    throw new Error(`the hold is not changed: an operator has set hold_until=${effective}`)
}
