// Hot: one object per leased message. Only `Holder` changes a lease's state, as `transitions.ts`
// allows.

import type { Clock } from '../clock.ts'
import type { HeldLease, Message } from '../message.ts'
import type { HolderId, Link } from './link.ts'
import { Progress } from './progress.ts'
import { type LeaseEvent, type LeaseState, stateAfter } from './transitions.ts'

/** What a message asks of the owner of its lease. */
export interface LeaseOwner {
  /** Notes if a blocked event loop has made a response at this time too late. */
  checkResponseTime(lease: Lease, nowMs: number): void
  /** @param command the REQ or FIN_EXT to send; undefined for FIN. */
  respond(lease: Lease, command: Buffer | undefined): void
  /** The error for a lease that has run out of time, if a blocked event loop is the cause. */
  blockError(lease: Lease): Error | undefined
  /** When the lease expires unless it is renewed, whatever `max_run_time` is. */
  expiryOf(lease: Lease, nowMs: number): number
}

export class Lease implements HeldLease {
  /** The connection through which nsqd last granted or renewed the lease. */
  home: Link<Lease>
  /** Assigned right after construction. */
  message!: Message
  /** The lease's index in the holder's list of held and overdue leases. */
  index = -1
  /** Whether the message has been passed to user code. */
  wasStarted = false
  /**
   * Why the handler should stop. Undefined while the lease is held, and after the handler's
   * response.
   */
  loss: Error | undefined = undefined
  /**
   * Set if the event loop was blocked until after the lease's end. The error is reported if nsqd
   * confirms the loss.
   */
  blocked: Error | undefined = undefined
  /** The REQ or FIN_EXT of an answered lease; undefined for FIN. */
  command: Buffer | undefined = undefined
  /**
   * Whether the time of the response has been checked already, which saves reading the clock again.
   */
  isTimeChecked = false
  /** Whether {@link home} was open when the lease was answered, so that the response was sent. */
  wasSent = false
  /** When the lease was answered or became overdue, in the holder's running time. */
  sinceMs = 0
  /**
   * For each holder id under which nsqd may have this lease, the number of the earliest connection
   * that may have the lease. Undefined while the lease has only ever belonged to {@link home}.
   */
  claims: Map<HolderId, number> | undefined = undefined
  // The next fields are added only when they are used, which keeps the usual lease small.
  /**
   * How long the message may have waited in the socket, if it was read after a pause of this
   * process.
   */
  declare unreadMs?: number
  /** The message's own limit on run time, which replaces the channel's limit. */
  declare ownRunMs?: number
  /**
   * Set if nsqd has ended the lease at `max_run_time` before the holder's own clock reached that
   * limit.
   */
  declare hasReachedLimit?: true
  /** Set once `close()` has aborted the handler: the REQ that replaces the handler's result. */
  declare handBack?: Buffer
  /** Set once nsqd has said that the job is cancelled. The lease lasts until the handler has ended. */
  declare stop?: Error
  declare progress?: Progress
  readonly owner: LeaseOwner
  readonly token: Buffer
  #state: LeaseState = 'held'
  #key: string | undefined

  constructor(owner: LeaseOwner, home: Link<Lease>, token: Buffer) {
    this.owner = owner
    this.home = home
    this.token = token
  }

  get state(): LeaseState {
    return this.#state
  }

  apply(event: LeaseEvent): void {
    this.#state = stateAfter(this.#state, event)
  }

  /** The message's id and the token, as nsqd names the lease. */
  get key(): string {
    return (this.#key ??= this.message.id + this.token.toString('latin1'))
  }

  get isUnanswered(): boolean {
    return this.state === 'held' || this.state === 'overdue'
  }

  /**
   * Whether nsqd may have reached `max_run_time` before the holder has. nsqd counts from the
   * delivery, which includes the message's wait in the socket, and the holder knows only an upper
   * bound for that wait.
   */
  mayHaveReachedLimit(nowMs: number): boolean {
    const { unreadMs, message, maxRunMs } = this
    return unreadMs !== undefined && nowMs - message.receivedAtMs + unreadMs >= maxRunMs
  }

  /**
   * Whether a renewal on this connection must list the lease. nsqd ends every lease of a holder's
   * earlier connections that a renewal omits.
   */
  belongsOn(link: Link<Lease>): boolean {
    const { home } = this
    const { holderId } = link
    if (holderId === home.holderId) return true
    // Two independent nsqd can have equal message ids, so never list one node's lease to the other.
    if (!holderId.isShared || !home.holderId.isShared) return false
    return !home.isOpen || (this.claims?.get(holderId) ?? Infinity) < link.number
  }

  /**
   * Records that a renewal on this connection lists the lease, which may move the lease to this
   * connection.
   */
  onListed(link: Link<Lease>): void {
    if (link === this.home) return
    this.claims ??= new Map([[this.home.holderId, this.home.number]])
    if (!this.claims.has(link.holderId)) this.claims.set(link.holderId, link.number)
  }

  willRespond(nowMs: number): void {
    this.owner.checkResponseTime(this, nowMs)
    this.isTimeChecked = true
  }

  respond(command: Buffer | undefined): void {
    this.owner.respond(this, command)
  }

  reportProgress(json: string): void {
    this.progress ??= new Progress((latest) => {
      const { isOpen, connection } = this.home
      if (!isOpen || !this.isUnanswered) return
      connection.sendProgress(this.key, latest)
      connection.flush()
    })
    this.progress.report(json)
  }

  blockError(): Error | undefined {
    return this.blocked ?? this.owner.blockError(this)
  }

  expiryMs(nowMs: number): number {
    return this.owner.expiryOf(this, nowMs)
  }

  // --- what a plain message learns from its connection

  get address(): string {
    return this.message.address
  }

  get msgTimeoutMs(): number {
    return this.home.leaseMs
  }

  get maxMsgTimeoutMs(): number {
    return this.maxRunMs
  }

  get maxRunMs(): number {
    return this.ownRunMs ?? this.home.maxRunMs
  }

  get isClosed(): boolean {
    return !this.isUnanswered && this.loss !== undefined
  }

  get isAbandoned(): boolean {
    return false
  }

  get clock(): Clock | undefined {
    return this.home.connection.clock
  }
}
