// How responses to leases reach the partitions that other nodes lead.

import type { HandlerResult } from '@tsq/protocol'

import type { LeaseOutcome, RequeueKind } from '../../window/outcomes.ts'
import type { LeaseHolder, Subscriber } from './subscriber.ts'

/** A subscriber that holds leases, and is told of those that it cannot use. */
export interface LeaseSender extends Subscriber {
  refused(lease: string, why: Exclude<LeaseOutcome, 'done'>): void
  /** Called before the answer to a renewal, for each renewed lease whose message is cancelled. */
  stopped?(lease: string): void
}

/** A sender that has asked for leases. */
export type HoldingSender = LeaseSender & { readonly holder: LeaseHolder }

/** Takes one sender's leases that no log of this node serves. */
export interface LeaseRoute {
  finish(lease: string, result?: HandlerResult): void
  /** May be lost, since the holder repeats it. */
  reportProgress(lease: string, json: string): void
  requeue(lease: string, delayMs: number, kind: RequeueKind): void
  /**
   * Has each leader renew its share of the leases, and then reclaim the holder's others.
   *
   * @param done must be called, in order and within a few seconds, once all earlier calls have been
   *   applied or reported to the sender. A lease whose fate is unknown is reported as `elsewhere`.
   */
  renew(leases: readonly string[], done: () => void): void
  /** The sender's connection has closed. */
  close(): void
}
