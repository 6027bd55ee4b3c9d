// Hot: `finish` runs for every leased message.

import { LEASE_BYTES } from '@tsq/protocol'

import type { Channel } from '../channel-log.ts'
import type { Leases } from '../leases/leases.ts'
import type { LeaseOutcome, RequeueKind } from '../../window/outcomes.ts'
import type { Subscriber } from './subscriber.ts'
import type { HoldingSender, LeaseRoute } from './lease-route.ts'

/**
 * Takes one holder's responses and renewals to the log that has the lease: the node's own, a joined
 * one, or a partition on another node. The sender is told of each lease that none of them accepts.
 * Methods read a lease from the 28 bytes at `offset` of `source`.
 */
export class HeldLeases {
  readonly #channel: Channel
  readonly #sender: HoldingSender
  readonly #isShared: boolean
  readonly #open: () => LeaseRoute | undefined
  #route: LeaseRoute | undefined

  /**
   * @param channel of the node's own log.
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
    const { leases, settings } = this.#channel
    return leases.longestMs(settings.maxRunTimeMs > 0 ? 0 : this.#sender.msgTimeoutMs)
  }

  finish(source: Buffer, offset: number): void {
    const outcome =
      this.#channel.joined === undefined
        ? this.#channel.leases.finish(source, offset)
        : this.#tryAll((leases) => leases.finish(source, offset))
    if (outcome === 'done') return
    const lease = leaseAt(source, offset)
    this.#routeFor(lease, outcome)?.finish(lease)
  }

  /** Whether the leases are probably those of the node's own log, which alone takes runs. */
  get takesRuns(): boolean {
    return this.#channel.joined === undefined && this.#route === undefined
  }

  /** See `Leases.finishRun`. */
  finishRun(source: Buffer, offset: number, stride: number, count: number): number {
    return this.#channel.leases.finishRun(source, offset, stride, count)
  }

  requeue(source: Buffer, offset: number, delayMs: number, kind: RequeueKind): void {
    const outcome = this.#tryAll((leases) => leases.requeue(source, offset, delayMs, kind))
    if (outcome === 'done') return
    const lease = leaseAt(source, offset)
    this.#routeFor(lease, outcome)?.requeue(lease, delayMs, kind)
  }

  /**
   * Renews the listed leases, and ends the others of the holder's earlier connections.
   *
   * @param listed all that the holder has, one after another; borrowed for the call.
   * @param done called once this and all earlier calls are applied or refused.
   */
  renew(listed: Buffer, done: () => void): void {
    const passed: string[] = []
    for (let at = 0; at < listed.length; at += LEASE_BYTES) {
      const outcome = this.#tryAll((leases, by) => leases.renew(listed, at, by))
      if (outcome === 'done') continue
      const lease = leaseAt(listed, at)
      if (this.#routeFor(lease, outcome) !== undefined) passed.push(lease)
    }
    const { holder } = this.#sender
    this.#channel.leases.reclaim(holder)
    for (const other of this.#channel.joined?.others ?? []) other.leases.reclaim(holder)
    const route = this.#openRoute()
    if (route === undefined) done()
    else route.renew(passed, done)
  }

  close(): void {
    // The route also counts the leases that other nodes deliver, so it may exist without a command.
    this.#openRoute()?.close()
  }

  /** Tries each log, since a restored one may accept the ids of another. */
  #tryAll(act: (leases: Leases, subscriber: Subscriber | undefined) => LeaseOutcome): LeaseOutcome {
    const { joined, leases } = this.#channel
    let outcome = act(leases, this.#sender)
    if (outcome === 'done' || joined === undefined) return outcome
    for (const other of joined.others) {
      const found = act(other.leases, joined.proxyOf(other, this.#sender))
      if (found === 'done' || found === 'unsaved') return found
      if (found === 'lost') outcome = found
    }
    return outcome
  }

  /** The route for a lease that no log here has confirmed. Without one, the sender is told. */
  #routeFor(lease: string, outcome: Exclude<LeaseOutcome, 'done'>): LeaseRoute | undefined {
    const route = outcome === 'elsewhere' ? this.#openRoute() : undefined
    if (route !== undefined) return route
    const mayExist = this.#isShared || !this.#channel.leases.isServed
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
