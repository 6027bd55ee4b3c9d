// Hot: runs for every leased message that a relay delivers.

import {
  type AlarmTarget,
  type Dispatchable,
  hasConnection,
  type HoldingSender,
  type LeaseRoute,
  type RequeueKind,
  totalInFlight,
} from '@tsq/broker'
import { type HandlerResult, MAX_RENEWED_LEASES } from '@tsq/protocol'

import type { HolderContext } from './context.ts'
import type { LeaseAction } from '../exchange/lease-formats.ts'
import { prefixOf, type FinalOutcomes } from './lease-calls.ts'

/**
 * For how long a call is repeated. After that, the holder must repeat the call, and may reach
 * another node.
 */
const TRY_MS = 2_000
/**
 * Once one connection's open calls list this many leases, further calls are refused until some have
 * ended.
 */
const MAX_OPEN = 2 * MAX_RENEWED_LEASES

interface Held {
  readonly deadline: number
  /**
   * Whether the holder is known to have the lease. If a later renewal omits such a lease, the
   * holder no longer has it.
   */
  readonly isListed: boolean
}

/**
 * One holder's leases in logs that other nodes serve. This class counts the leases towards the
 * connection's RDY, and passes responses and renewals on. Only the serving node decides whether a
 * lease is valid.
 */
export class RemoteLeases implements LeaseRoute, AlarmTarget, Dispatchable {
  alarmAt = Infinity
  alarmSlot = -1
  isDirty = false
  readonly #context: HolderContext
  readonly #sender: HoldingSender
  readonly #onClose: () => void
  /** By lease, earliest deadline first. */
  readonly #held = new Map<string, Held>()
  /** The leases whose responses are on their way. */
  readonly #responded = new Set<string>()
  #finished: string[] = []
  /** Resolves once all calls so far have ended, and their refusals have been reported. */
  #reported: Promise<unknown> = Promise.resolve()
  #openCount = 0
  #openRenewals = 0
  #hasHeld = false
  #isClosed = false

  constructor(context: HolderContext, sender: HoldingSender, onClose: () => void) {
    this.#context = context
    this.#sender = sender
    this.#onClose = onClose
  }

  // ---- RDY ------------------------------------------------------------------------------------------------------

  /** Counts a lease that another node has delivered through this node. */
  received(lease: string): void {
    this.#hold(lease, false)
  }

  /** Counts a lease whose log this node has handed over. */
  moved(lease: string): void {
    this.#hold(lease, true)
  }

  /**
   * Forgets the leases of logs that this node now serves itself, since those logs' channels count
   * them. A lease from an earlier connection is counted there only once its renewal has arrived, so
   * it is kept while a renewal is open.
   */
  forgetLocal(): void {
    if (this.#held.size === 0) return
    const prefixes = new Set(this.#context.topic.parts.flatMap(({ idPrefixes }) => idPrefixes))
    for (const [lease, { isListed }] of this.#held) {
      if (isListed && this.#openRenewals > 0) continue
      if (prefixes.has(prefixOf(lease))) this.#release(lease)
    }
  }

  wake(nowMs: number): number {
    for (const [lease, { deadline }] of this.#held) {
      if (deadline > nowMs) return deadline
      this.#release(lease)
    }
    return Infinity
  }

  #hold(lease: string, isListed: boolean): void {
    // Count nothing for a holder without a connection. Such a holder has no RDY, and its responses
    // may go through any node.
    if (!hasConnection(this.#sender.holder)) return
    const { alarms, clock } = this.#context.broker
    const deadline = clock.now() + this.#sender.msgTimeoutMs
    if (!this.#held.delete(lease)) this.#sender.inFlightElsewhere += 1
    this.#held.set(lease, { deadline, isListed })
    this.#hasHeld = true
    alarms.set(this, deadline)
  }

  /** Stops counting a lease. */
  #release(lease: string): void {
    if (!this.#held.delete(lease)) return
    this.#sender.inFlightElsewhere -= 1
    if (this.#isClosed) return
    const { channel } = this.#context
    channel.ready(this.#sender)
    channel.own.requestTurn()
  }

  // ---- The holder's commands ------------------------------------------------------------------------------------

  finish(lease: string, result?: HandlerResult): void {
    this.#release(lease)
    if (result !== undefined) return this.#respond({ finish: true, result }, [lease])
    this.#finished.push(lease)
    // Collect the FINs of a turn into one call, which shares a batch with the next fetch.
    if (!this.isDirty) this.#context.broker.turn.addChannel(this)
  }

  /** Sends the FINs. */
  dispatch(): void {
    const finished = this.#finished
    if (finished.length === 0) return
    this.#finished = []
    this.#respond({ finish: true }, finished)
  }

  requeue(lease: string, delayMs: number, how: RequeueKind): void {
    this.#release(lease)
    this.#respond({ requeue: { delayMs, how } }, [lease])
  }

  reportProgress(lease: string, progress: string): void {
    if (this.#openCount >= MAX_OPEN) return
    const { calls, topic, channel } = this.#context
    const call = { topic: topic.name, channel: channel.name, action: { progress } }
    this.#openCount += 1
    void calls.send(call, [lease], () => false).then(() => (this.#openCount -= 1))
  }

  #respond(action: LeaseAction, leases: readonly string[]): void {
    for (const lease of leases) this.#responded.add(lease)
    this.#call(action, leases, () => {
      for (const lease of leases) this.#responded.delete(lease)
    })
  }

  renew(listed: readonly string[], confirm: () => void): void {
    this.dispatch()
    const all = new Set(listed)
    for (const [lease, { isListed }] of this.#held) {
      if (isListed && !all.has(lease)) this.#release(lease)
    }
    const leases = [...all]
    for (const lease of leases) if (!this.#responded.has(lease)) this.#hold(lease, true)
    const { holder, name, msgTimeoutMs } = this.#sender
    const reclaims = holder.connection > 1 && this.#mayHaveLeases()
    if (leases.length > 0 || reclaims) {
      this.#openRenewals += 1
      this.#call(
        { renew: { by: { holder, name, msgTimeoutMs }, reclaims, reportsStops: true } },
        leases,
        (verdicts) => {
          for (const [lease, verdict] of verdicts)
            if (verdict !== 'done' && verdict !== 'stopped') this.#release(lease)
          this.#openRenewals -= 1
          this.forgetLocal()
        },
      )
    }
    this.#reported = this.#reported.then(() => this.#isClosed || confirm())
  }

  #mayHaveLeases(): boolean {
    return this.#hasHeld || this.#context.topic.router !== undefined
  }

  close(): void {
    const { broker, calls, topic, channel } = this.#context
    const { holder, isSilent = false, isClosing } = this.#sender
    const inFlight = totalInFlight(this.#sender)
    const leases = [...this.#held.keys()]
    this.#isClosed = true
    this.dispatch()
    this.wake(Infinity)
    broker.alarms.drop(this)
    this.#onClose()
    // If this node has closed the connection, report no disconnect, so that the holder keeps its
    // whole period to reach another node.
    if (!this.#hasHeld || broker.isStopping || topic.own.isStopping) return
    const disconnect = { holder, inFlight, isInterrupted: false, isSilent, isClosing }
    const call = { topic: topic.name, channel: channel.name, action: { disconnect } }
    const endMs = broker.clock.now() + this.#sender.msgTimeoutMs
    void calls.send(call, leases, () => broker.clock.now() < endMs)
  }

  /**
   * Sends a call, and tells the holder of each lease that no node accepts. The holder is told
   * before any later confirmation.
   */
  #call(
    action: LeaseAction,
    leases: readonly string[],
    onEnd: (verdicts: FinalOutcomes) => void,
  ): void {
    const { broker, calls, topic, channel } = this.#context
    const endMs = broker.clock.now() + TRY_MS
    // Stop repeating a renewal once the connection has closed, because a late renewal would undo
    // the disconnect.
    const isWanted = (): boolean =>
      broker.clock.now() < endMs && !(this.#isClosed && action.renew !== undefined)
    const end = (verdicts: FinalOutcomes): void => {
      onEnd(verdicts)
      for (const lease of this.#isClosed ? [] : leases) {
        const verdict = verdicts.get(lease) ?? 'elsewhere'
        if (verdict === 'stopped') this.#sender.stopped?.(lease)
        else if (verdict !== 'done') this.#sender.refused(lease, verdict)
      }
    }
    if (this.#openCount >= MAX_OPEN) {
      end(new Map())
      return
    }
    this.#openCount += leases.length
    const call = { topic: topic.name, channel: channel.name, action, mayWait: true }
    const ended = calls.send(call, leases, isWanted).then((verdicts) => {
      this.#openCount -= leases.length
      return end(verdicts)
    })
    this.#reported = this.#reported.then(() => ended)
  }
}
