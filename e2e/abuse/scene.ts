import { type DaemonProcess, peakResidentBytes } from '@tsq/testing'

import type { Sight } from './bystander/bystander.ts'
import type { BystanderProcess } from './bystander/process.ts'

/** The effect of an abuse on the daemon and its other clients. */
export interface Outcome extends Sight {
  /** Peak memory. */
  readonly peakBytes: number
}

/**
 * Lets the bystander measure until the abuse ends or the daemon exits.
 *
 * @param abuse resolves when the abuse has ended.
 */
export async function outcomeOf(
  abuse: Promise<unknown>,
  daemon: DaemonProcess,
  bystander: BystanderProcess,
): Promise<Outcome> {
  bystander.measure()
  const isGone = await Promise.race([abuse.then(() => false), daemon.ended.then(() => true)])
  const peakBytes = peakResidentBytes(daemon.pid) ?? Number.NaN
  const sight = await bystander.finish()
  const lastLine = daemon.output.split('\n').findLast((line) => line.trim() !== '')
  return { ...sight, peakBytes, failure: isGone ? `it ended: ${lastLine}` : sight.failure }
}

/** The higher of the two tail latencies. */
export function p99Of({ answered, delivered }: Sight): number {
  return Math.max(answered.p99Ms, delivered?.p99Ms ?? 0)
}
