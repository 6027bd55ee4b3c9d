import type { Clock } from '@tsq/broker'
import { untilAborted } from '@tsq/daemon'

/** The pause between queries that get no response. It doubles. */
export const BACKOFF = { firstMs: 500, maxMs: 15_000 }

/** Resolves when the promise settles or the signal is aborted. */
export async function untilOrAborted(
  promise: Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  await untilAborted(promise, signal).catch(() => undefined)
}

/** Ends early if the signal is aborted. */
export async function sleep(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  let cancel: (() => void) | undefined
  const due = new Promise<void>((resolve) => (cancel = clock.after(ms, resolve)))
  await untilOrAborted(due, signal)
  cancel?.()
}
