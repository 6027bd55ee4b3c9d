// A connection as the holder of leases sees it: the responses and the renewal that nsqd has yet to
// confirm on it. It outlives its connection for as long as a lease refers to it.
//
// `Lease` is a type parameter here, since a lease refers to its link and nothing here looks into it.

import { randomBytes } from 'node:crypto'

import type { Address } from '../../connection/address.ts'
import type { NsqError } from '../../errors.ts'
import type { Clock } from '../clock.ts'
import type { ReadyPeer } from '../ready-control.ts'

/** How nsqd knows the successive connections of one consumer to one address. */
export class HolderId {
  readonly text = randomBytes(8).toString('hex')
  readonly address: Address
  /** How many connections have been dialled. */
  dials = 0
  /** Whether its nsqd is part of a cluster, in which any node can renew another's leases. */
  isShared = false

  constructor(address: Address) {
    this.address = address
  }
}

/** What the holder needs of a subscribed connection. */
export interface LeaseConnection<Lease> extends ReadyPeer {
  readonly address: string
  readonly clock: Clock | undefined
  /** The holder counts the unanswered leases whose home this connection is. */
  inFlight: number
  /** Whether it has sent CLS. */
  readonly isClosing: boolean
  sendResponse(lease: Lease): void
  sendProgress(key: string, json: string): void
  flush(): void
  sendRenewal(keys: readonly string[]): void
  /** Call when the holder may have stopped needing it. */
  endWhenDrained(): void
  destroy(error?: NsqError): void
}

export interface LinkTerms {
  readonly holderId: HolderId
  /** Which of the holder id's connections it is, from 1. */
  readonly number: number
  /** How long a lease lasts after a renewal. */
  readonly periodMs: number
  /** How long a lease lasts after nsqd has seen its connection close. */
  readonly graceMs: number
  readonly isShared: boolean
  /** The channel's `max_run_time` until nsqd reports it: as declared, or else Infinity. */
  readonly maxRunMs: number
}

/** A renewal that waits for its reply. */
export interface Renewal<Lease> {
  readonly sentAtMs: number
  /** The same in the holder's running time. */
  readonly sentAtRunningMs: number
  /** The leases that it lists, by their keys. */
  readonly listed: ReadonlyMap<string, Lease>
  /** The responses that were sent since the renewal before it. */
  readonly responses: readonly Lease[]
  /** The older responses that were repeated for it. */
  readonly repeated: readonly Lease[]
}

export class Link<Lease> {
  readonly connection: LeaseConnection<Lease>
  readonly holderId: HolderId
  readonly number: number
  readonly periodMs: number
  readonly graceMs: number
  maxRunMs: number
  isOpen = true
  /** When it closed, on the clock of `performance.now()`. */
  closedAtMs = Infinity
  /** Whether nsqd has stopped answering. It would not hear of the close, and start no grace period. */
  isSilent = false
  /**
   * Whether nsqd has announced its shutdown, or its port has refused a connection since the close.
   * It gives each lease a whole period when it is back.
   */
  isDown = false
  /** The responses since the last renewal. */
  responses: Lease[] = []
  /** At most one at a time, so that every refusal belongs to it or to {@link responses}. */
  renewal: Renewal<Lease> | undefined
  renewedAtMs = -Infinity
  /** When its last message arrived, in the holder's running time. */
  deliveredAtMs = 0
  /** Whether the next renewal should not wait for its interval. */
  isUrgent = false
  /** Until this running time it sends renewals even if it holds nothing, for their reclaims. */
  reclaimsUntilMs = 0
  /**
   * When a long pause of this process ended, until nsqd has answered a renewal that was sent since.
   * What arrives before that reply may have waited in the socket for the whole pause.
   */
  wokeAtMs: number | undefined
  /** The length of a pause of this process that has just ended, however short; otherwise 0. */
  pausedMs = 0
  /** The keys that nsqd has refused since the last reply to a renewal. */
  readonly refusals = new Map<string, 'lost' | 'elsewhere'>()

  constructor(connection: LeaseConnection<Lease>, terms: LinkTerms) {
    this.connection = connection
    this.holderId = terms.holderId
    this.number = terms.number
    this.periodMs = terms.periodMs
    this.graceMs = terms.graceMs
    this.maxRunMs = terms.maxRunMs
    this.holderId.isShared = terms.isShared
  }

  /** How long after its last renewal a lease of this connection is known to last. */
  get leaseMs(): number {
    return this.isOpen || this.isSilent || this.isDown
      ? this.periodMs
      : Math.min(this.periodMs, this.graceMs)
  }

  get unconfirmedCount(): number {
    return this.responses.length + (this.renewal?.responses.length ?? 0)
  }
}
