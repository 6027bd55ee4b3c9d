// Hot: `Grant.inFlight` changes for every leased message.

import type { LeaseHolder, Owner, Subscriber } from '../consumers/subscriber.ts'
import type { Crash } from './interruptions.ts'

/** How a holder's connection closed. */
export interface Departure {
  /** On the broker's clock. */
  readonly atMs: number
  /** Whether the connection had only one message in flight, which is then the cause of a crash. */
  readonly wasAlone: boolean
  /** Whether nsqd closed it because the peer had stopped sending. */
  readonly wasSilent: boolean
  /** Whether the peer had announced that it was stopping, so that it has probably not crashed. */
  readonly wasClosing: boolean
}

/** What one log's channel knows of one connection of a holder. It lasts as long as its leases. */
export class Holder implements LeaseHolder {
  readonly id: string
  readonly connection: number
  readonly graceMs: number
  /** How long a lease lasts after its delivery or renewal. */
  readonly periodMs: number
  /** The subscriber whose RDY its leases count towards, if it has one here. */
  subscriber: Subscriber | undefined
  /** For dead letters. Checkpoints do not store it. */
  name: string
  /** The number of its leases. */
  count = 0
  /** Its grants that have leases or are {@link open}, by token. */
  readonly grants = new Map<number, Grant>()
  /** The grant that takes its next deliveries. */
  open: Grant | undefined
  /** When it last renewed a lease, on the broker's clock. */
  renewedAtMs = -Infinity
  /** Set once its connection has closed. */
  departure: Departure | undefined
  /** Whether a renewal has announced that it is stopping, so that its silence is no crash. */
  isClosing = false
  /** Set once it has been given up as lost, until it gets or renews a lease. */
  crash: Crash | undefined
  /** Whether it is known only from a checkpoint, which may list leases that have ended. */
  isRestored = false

  constructor({ id, connection, graceMs }: LeaseHolder, periodMs: number) {
    this.id = id
    this.connection = connection
    this.graceMs = graceMs
    this.periodMs = periodMs
    this.name = `holder ${id}`
  }

  /** Whether it is one worker, which renews its leases for as long as it can run. */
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
  /** At most `FIRST_GRANT`, which tells it from the id of a subscriber. */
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
