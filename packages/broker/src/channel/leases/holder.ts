// Hot: `Grant.inFlight` changes for every leased message.

import type { LeaseHolder, Owner, Subscriber } from '../consumers/subscriber.ts'
import type { Crash } from './interruptions.ts'

/** How a holder's connection closed. */
export interface Departure {
  /** When the connection closed, on the broker's clock. */
  readonly atMs: number
  /**
   * Whether the connection had only one message in flight. If the consumer has crashed, that
   * message is then the likely cause.
   */
  readonly wasAlone: boolean
  /** Whether nsqd closed the connection because the consumer had stopped sending. */
  readonly wasSilent: boolean
  /** Whether the consumer had announced that it was stopping, and so has probably not crashed. */
  readonly wasClosing: boolean
}

/**
 * What a channel in one log knows about one connection of a holder. The record lasts for as long as
 * the connection has leases or a subscriber.
 */
export class Holder implements LeaseHolder {
  readonly id: string
  readonly connection: number
  readonly graceMs: number
  /** How long a lease lasts after its delivery or renewal. */
  readonly periodMs: number
  /**
   * The subscriber whose RDY these leases count towards, if the holder has a subscriber on this
   * node.
   */
  subscriber: Subscriber | undefined
  /** The holder's name in dead letters. Checkpoints do not store the name. */
  name: string
  /** The number of leases. */
  count = 0
  /** The grants that have leases or are {@link open}, by token. */
  readonly grants = new Map<number, Grant>()
  /** The grant that takes the holder's next deliveries. */
  open: Grant | undefined
  /** When the holder last renewed a lease, on the broker's clock. */
  renewedAtMs = -Infinity
  /** Set once the connection has closed. */
  departure: Departure | undefined
  /**
   * Whether a renewal has announced that the holder is stopping, so that its later silence is no
   * crash.
   */
  isClosing = false
  /** Set once the holder has been given up as lost, until it gets or renews a lease. */
  crash: Crash | undefined
  /**
   * Whether the holder is known only from a checkpoint, which may list leases that have since
   * ended.
   */
  isRestored = false

  constructor({ id, connection, graceMs }: LeaseHolder, periodMs: number) {
    this.id = id
    this.connection = connection
    this.graceMs = graceMs
    this.periodMs = periodMs
    this.name = `holder ${id}`
  }

  /** Whether the holder is a single worker, which renews its leases for as long as it can run. */
  get isWorker(): boolean {
    return this.graceMs > 0 && this.graceMs < Infinity
  }
}

interface GrantCounter {
  /** Called when the number of a grant's leases has changed by `change`. */
  counted(grant: Grant, change: number): void
}

/**
 * The leases of one holder that have the same token. A grant is the owner of those messages in the
 * window, so a lease needs neither a cell nor an object of its own.
 */
export class Grant implements Owner {
  /** At most `FIRST_GRANT`, which distinguishes a grant's id from a subscriber's. */
  readonly id: number
  readonly token: number
  readonly holder: Holder
  readonly #counter: GrantCounter
  #inFlight = 0

  constructor(id: number, token: number, holder: Holder, counter: GrantCounter) {
    this.id = id
    this.token = token
    this.holder = holder
    this.#counter = counter
  }

  get name(): string {
    return this.holder.name
  }

  get msgTimeoutMs(): number {
    return this.holder.periodMs
  }

  get inFlight(): number {
    return this.#inFlight
  }

  set inFlight(count: number) {
    const change = count - this.#inFlight
    this.#inFlight = count
    this.#counter.counted(this, change)
  }
}
