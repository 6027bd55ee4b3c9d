import { formatToken } from '@tsq/protocol'

import type { Channel } from '../../../src/channel/channel.ts'
import type { LeaseOutcome, RequeueKind } from '../../../src/window/outcomes.ts'
import { ConnectionLeases } from '../../../src/channel/consumers/connection-leases.ts'
import type { HoldingSender, LeaseRoute } from '../../../src/channel/consumers/lease-route.ts'
import type { Lender } from '../../../src/log/memory/chunk.ts'
import type { LeaseHolder } from '../../../src/channel/consumers/subscriber.ts'
import { Consumer, type ConsumerSettings } from '../../support/consumer.ts'

export const PERIOD_MS = 60_000
export const GRACE_MS = 10_000

export interface Leased {
  readonly lease: string
  readonly body: string
  readonly attempts: number
}

/** The holder with this number, on its first connection unless another is given. */
export function holderOf(number: number, connection = 1, graceMs = GRACE_MS): LeaseHolder {
  return { id: number.toString(16).padStart(16, 'f'), connection, graceMs }
}

/** One connection of a holder, on a node of a cluster. */
export class Worker extends Consumer implements HoldingSender {
  declare readonly holder: LeaseHolder
  route: LeaseRoute | undefined
  readonly leases: ConnectionLeases
  isSilent = false
  readonly #channel: Channel
  readonly #leased: Leased[] = []
  #token = -1
  #refused = new Map<string, LeaseOutcome>()

  constructor(channel: Channel, holder = holderOf(1), settings: ConsumerSettings = {}) {
    super(channel, { msgTimeoutMs: PERIOD_MS, ...settings, holder })
    this.#channel = channel
    this.leases = new ConnectionLeases(channel, this, true, () => this.route)
  }

  leased(token: number): void {
    this.#token = token
  }

  refused(lease: string, why: LeaseOutcome): void {
    this.#refused.set(lease, why)
  }

  override deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    super.deliver(frames, count, lender)
    for (const { id, body, attempts } of this.take()) {
      this.#leased.push({ lease: id + formatToken(this.#token), body, attempts })
    }
  }

  override close(): void {
    this.leave()
  }

  /** The deliveries since the last call. */
  takeLeased(): Leased[] {
    return this.#leased.splice(0)
  }

  /** The deliveries since the last call, as `body#attempts`. */
  takeRuns(): string[] {
    return this.takeLeased().map(({ body, attempts }) => `${body}#${attempts}`)
  }

  fin(leased: Pick<Leased, 'lease'>): LeaseOutcome {
    return this.#outcomes([leased], (bytes) => this.leases.finish(bytes, 0))[0]!
  }

  req(leased: Pick<Leased, 'lease'>, kind: RequeueKind = 'failed', delayMs = 0): LeaseOutcome {
    return this.#outcomes([leased], (bytes) => this.leases.requeue(bytes, 0, delayMs, kind))[0]!
  }

  /** Renews these leases and reclaims the others, as RENEW does. */
  renew(...listed: readonly Pick<Leased, 'lease'>[]): LeaseOutcome[] {
    return this.#outcomes(listed, (bytes) => this.leases.renew(bytes, () => {}))
  }

  /** Sends a RENEW that lists nothing. `done` gets the refusals since the last command. */
  confirm(done: (refused: ReadonlyMap<string, LeaseOutcome>) => void): void {
    this.leases.renew(Buffer.alloc(0), () => done(this.#refused))
  }

  #outcomes(all: readonly Pick<Leased, 'lease'>[], send: (bytes: Buffer) => void): LeaseOutcome[] {
    this.#refused = new Map()
    // A lease that an unsaved response has ended is refused only after the turn.
    const isLost = ({ lease }: Pick<Leased, 'lease'>): boolean =>
      this.#channel.respond(undefined, Buffer.from(lease), 0, { verb: 'check lease' }) === 'lost'
    const lost = all.map(isLost)
    send(Buffer.from(all.map(({ lease }) => lease).join('')))
    return all.map(({ lease }, i) => this.#refused.get(lease) ?? (lost[i] ? 'lost' : 'done'))
  }
}
