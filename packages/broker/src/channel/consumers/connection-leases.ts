// Hot: `finish` runs for every leased message.

import { LEASE_BYTES } from '@tsq/protocol'

import type { Channel } from '../channel.ts'
import type { LeaseOutcome, RequeueKind } from '../../window/outcomes.ts'
import { FINISH_LEASE, RENEW_LEASE } from '../responses/verbs.ts'
import type { HoldingSender, LeaseRoute } from './lease-route.ts'

/**
 * Handles the responses and renewals of one connection that uses leases. Each goes to the channel
 * first, and to the other nodes if no log here knows the lease. The sender is told of each lease
 * that is not accepted. Methods read a lease from the 28 bytes at `offset` of `source`.
 */
export class ConnectionLeases {
  readonly #channel: Channel
  readonly #sender: HoldingSender
  readonly #isShared: boolean
  readonly #open: () => LeaseRoute | undefined
  #route: LeaseRoute | undefined

  /**
   * @param isShared whether other nodes may serve this node's logs, and this node theirs.
   * @param openRoute called whenever a route is needed, until it returns one.
   */
  constructor(
    channel: Channel,
    sender: HoldingSender,
    isShared: boolean,
    openRoute: () => LeaseRoute | undefined,
  ) {
    this.#open = openRoute
    this.#channel = channel
    this.#sender = sender
    this.#isShared = isShared
  }

  /** How long a handler may run. Even a short `max_run_time` leaves a lease its first period. */
  get longestMs(): number {
    const { own, settings } = this.#channel
    return own.leases.longestMs(settings.maxRunTimeMs > 0 ? 0 : this.#sender.msgTimeoutMs)
  }

  finish(source: Buffer, offset: number): void {
    const outcome = this.#channel.respond(this.#sender, source, offset, FINISH_LEASE)
    if (outcome === 'done') return
    const lease = leaseAt(source, offset)
    this.#routeFor(lease, outcome)?.finish(lease)
  }

  /** Whether the leases are probably those of the node's own log, which alone takes runs. */
  get takesRuns(): boolean {
    return this.#channel.sources.isSingle && this.#route === undefined
  }

  /** See `Leases.finishRun`. */
  finishRun(source: Buffer, offset: number, stride: number, count: number): number {
    return this.#channel.own.leases.finishRun(source, offset, stride, count)
  }

  requeue(source: Buffer, offset: number, delayMs: number, kind: RequeueKind): void {
    const response = { verb: 'requeue lease', delayMs, how: kind } as const
    const outcome = this.#channel.respond(this.#sender, source, offset, response)
    if (outcome === 'done') return
    const lease = leaseAt(source, offset)
    this.#routeFor(lease, outcome)?.requeue(lease, delayMs, kind)
  }

  /**
   * Renews the listed leases, and ends the others of the holder's earlier connections.
   *
   * @param listed all leases that the holder has, one after another; borrowed for the call.
   * @param done called once this and all earlier calls are applied or refused.
   */
  renew(listed: Buffer, done: () => void): void {
    const passed: string[] = []
    for (let at = 0; at < listed.length; at += LEASE_BYTES) {
      const outcome = this.#channel.respond(this.#sender, listed, at, RENEW_LEASE)
      if (outcome === 'done') continue
      const lease = leaseAt(listed, at)
      if (this.#routeFor(lease, outcome) !== undefined) passed.push(lease)
    }
    const { holder } = this.#sender
    for (const log of this.#channel.logs) log.leases.reclaim(holder)
    const route = this.#openRoute()
    if (route === undefined) done()
    else route.renew(passed, done)
  }

  close(): void {
    // The route also counts the leases that other nodes deliver, so it may exist without a command.
    this.#openRoute()?.close()
  }

  /**
   * Returns the route to other nodes for a lease that no log here has accepted. If the lease cannot
   * be valid elsewhere or there is no route, it tells the sender instead.
   */
  #routeFor(lease: string, outcome: Exclude<LeaseOutcome, 'done'>): LeaseRoute | undefined {
    const route = outcome === 'elsewhere' ? this.#openRoute() : undefined
    if (route !== undefined) return route
    const mayExist = this.#isShared || !this.#channel.own.leases.isServed
    this.#sender.refused(lease, mayExist ? outcome : 'lost')
    return undefined
  }

  #openRoute(): LeaseRoute | undefined {
    this.#route ??= this.#open()
    return this.#route
  }
}

function leaseAt(source: Buffer, offset: number): string {
  return source.toString('latin1', offset, offset + LEASE_BYTES)
}
