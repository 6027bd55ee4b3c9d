// Hot: `finish` runs for every leased message.

import { type HandlerResult, LEASE_BYTES } from '@tsq/protocol'

import type { Channel } from '../channel.ts'
import type { LeaseOutcome, RequeueKind } from '../../window/outcomes.ts'
import { Confirmation } from '../leases/confirmation.ts'
import type { LeaseResponse } from '../responses/verbs.ts'
import type { HoldingSender, LeaseRoute } from './lease-route.ts'
import { UnconfirmedLeases } from './unconfirmed-leases.ts'

/**
 * How long a renewal waits for earlier responses to be saved. After that, the holder is told to
 * repeat the responses.
 */
const MAX_WAIT_MS = 2_000
/** Once this many responses are unconfirmed, they are saved without waiting for a renewal. */
const MAX_UNCONFIRMED = 65_536

/** A point in the connection's commands, up to which the holder is about to be told every outcome. */
interface Report {
  /**
   * How many waits are still open. There is one for this node's logs, and one for other nodes if
   * there is a route to them.
   */
  waits: number
  /** Answers the renewal, if one has asked for the report. */
  readonly done?: () => void
}

/**
 * Handles the responses and renewals of one connection that uses leases. Each response or renewal
 * goes to the channel first, and to the other nodes if no log on this node knows the lease. The
 * sender is told of each lease that is not accepted. Methods read a lease from the 28 bytes at
 * `offset` of `source`.
 */
export class ConnectionLeases {
  readonly #channel: Channel
  readonly #sender: HoldingSender
  readonly #isShared: boolean
  readonly #open: () => LeaseRoute | undefined
  #route: LeaseRoute | undefined
  readonly #confirmation = new Confirmation()
  readonly #finish: LeaseResponse = { verb: 'finish lease', confirmation: this.#confirmation }
  #unconfirmed = new UnconfirmedLeases()
  /**
   * The reports that are still waiting, oldest first. The list stays short, because each wait ends
   * within a few seconds.
   */
  readonly #reports: Report[] = []
  #isClosed = false

  /**
   * @param isShared whether other nodes may serve this node's logs, and this node may serve other
   * nodes' logs.
   * @param openRoute called whenever a route to other nodes is needed, until it returns a route.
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

  /**
   * How long a handler may run. A short `max_run_time` does not cut a lease's first period short.
   */
  get longestMs(): number {
    const { own, settings } = this.#channel
    return own.leases.longestMs(settings.maxRunTimeMs > 0 ? 0 : this.#sender.msgTimeoutMs)
  }

  finish(source: Buffer, offset: number, result?: HandlerResult): void {
    const response = result === undefined ? this.#finish : { ...this.#finish, result }
    const outcome = this.#channel.respond(this.#sender, source, offset, response)
    if (outcome === 'done') return this.#accepted(source, offset)
    const lease = leaseAt(source, offset)
    this.#routeFor(lease, outcome)?.finish(lease, result)
  }

  /** The sender is not told of a lease that has ended, since its next renewal does that. */
  reportProgress(source: Buffer, offset: number, json: string): void {
    const response = { verb: 'report progress', json } as const
    if (this.#channel.respond(this.#sender, source, offset, response) === 'elsewhere')
      this.#openRoute()?.reportProgress(leaseAt(source, offset), json)
  }

  /**
   * Whether {@link finishRun} is worth trying. Only the node's own log takes runs of FINs, so that
   * log must be the likely source of the leases.
   */
  get takesRuns(): boolean {
    return this.#channel.sources.isSingle && this.#route === undefined
  }

  /** See `Leases.finishRun`. */
  finishRun(source: Buffer, offset: number, stride: number, count: number): number {
    const confirmation = this.#confirmation
    const done = this.#channel.own.leases.finishRun(source, offset, stride, count, confirmation)
    if (confirmation.isEmpty) return done
    for (let i = 0; i < done; i++) this.#unconfirmed.add(source, offset + i * stride)
    this.#saveIfDue()
    return done
  }

  requeue(source: Buffer, offset: number, delayMs: number, kind: RequeueKind): void {
    const confirmation = this.#confirmation
    const response = { verb: 'requeue lease', delayMs, how: kind, confirmation } as const
    const outcome = this.#channel.respond(this.#sender, source, offset, response)
    if (outcome === 'done') return this.#accepted(source, offset)
    const lease = leaseAt(source, offset)
    this.#routeFor(lease, outcome)?.requeue(lease, delayMs, kind)
  }

  /**
   * Renews the listed leases, and ends the unlisted leases of the holder's earlier connections.
   *
   * @param listed all leases that the holder has, one after another; borrowed for the call.
   * @param done called once this renewal and every earlier command is either refused, or applied
   * and durable.
   */
  renew(listed: Buffer, done: () => void): void {
    const passed: string[] = []
    let at = 0
    const renewal: LeaseResponse = {
      verb: 'renew lease',
      confirmation: this.#confirmation,
      onStopped: () => this.#sender.stopped?.(leaseAt(listed, at)),
    }
    for (; at < listed.length; at += LEASE_BYTES) {
      const outcome = this.#channel.respond(this.#sender, listed, at, renewal)
      if (outcome === 'done') continue
      const lease = leaseAt(listed, at)
      if (this.#routeFor(lease, outcome) !== undefined) passed.push(lease)
    }
    const { holder } = this.#sender
    for (const log of this.#channel.logs) log.leases.reclaim(holder)
    const route = this.#openRoute()
    const report = this.#save({ waits: route === undefined ? 1 : 2, done })
    route?.renew(passed, () => this.#waitEnded(report))
  }

  close(): void {
    this.#isClosed = true
    // Save the remaining responses. Otherwise the logs would track them as unsaved until another
    // holder asks for a save.
    this.#save({ waits: 1 })
    // Open the route in order to close it. The route also counts the leases that other nodes have
    // delivered, so it may exist although no command has used it.
    this.#openRoute()?.close()
  }

  // ---- Confirmations --------------------------------------------------------------------------------------------

  #accepted(source: Buffer, offset: number): void {
    if (this.#confirmation.isEmpty) return
    this.#unconfirmed.add(source, offset)
    this.#saveIfDue()
  }

  /**
   * Starts a save without a renewal, which usually asks for it. That is needed if too many
   * responses are unconfirmed, or if a lease has ended, since the holder is told of a lost lease
   * only after the save.
   */
  #saveIfDue(): void {
    const { count, ended } = this.#unconfirmed
    const isDue = count >= MAX_UNCONFIRMED || (ended.length > 0 && this.#reports.length === 0)
    if (isDue) this.#save({ waits: 1 })
  }

  /**
   * Saves the responses so far, and then tells the holder which responses to repeat and which
   * leases are lost.
   */
  #save(report: Report): Report {
    const leases = this.#unconfirmed
    this.#unconfirmed = new UnconfirmedLeases()
    this.#reports.push(report)
    // Limit the wait to a part of the lease period. The holder sends no other renewal while it
    // waits, so its leases would expire during a longer wait.
    const limitMs = Math.min(MAX_WAIT_MS, this.#sender.msgTimeoutMs / 4)
    this.#confirmation.wait({ limitMs, delayMs: 0 }, (isSaved) => {
      if (this.#isClosed) return
      if (isSaved) for (const lease of leases.ended) this.#sender.refused(lease, 'lost')
      else for (const lease of leases.all()) this.#sender.refused(lease, 'unsaved')
      this.#waitEnded(report)
    })
    return report
  }

  /**
   * Ends one wait of a report. Renewals are answered in order, each after the refusals of all
   * commands before it.
   */
  #waitEnded(report: Report): void {
    report.waits -= 1
    while (this.#reports[0]?.waits === 0) this.#reports.shift()!.done?.()
    this.#saveIfDue()
  }

  /**
   * Returns the route to other nodes for a lease that no log on this node has accepted. If the
   * lease cannot be valid elsewhere, or there is no route, refuses the lease to the sender and
   * returns undefined.
   */
  #routeFor(lease: string, outcome: Exclude<LeaseOutcome, 'done'>): LeaseRoute | undefined {
    if (outcome === 'unsaved') {
      this.#unconfirmed.ended.push(lease)
      this.#saveIfDue()
      return undefined
    }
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
