// Hot: `grantFor` runs for every run of leased deliveries, and `grantOf` for every response.

import { TOKEN_LIMIT } from '@tsq/protocol'

import { assert } from '../../base/assert.ts'
import type { LeaseHolder, Subscriber } from '../consumers/subscriber.ts'
import { FIRST_GRANT } from '../../window/cells.ts'
import { Grant, Holder } from './holder.ts'

const LAST_GRANT = -(2 ** 31)

/**
 * The holders and grants of one channel in one log. The table keeps these invariants:
 *
 * 1. A holder's `count` is the sum of its grants' leases, and is part of its subscriber's `inFlight`.
 * 2. A message is never delivered twice with one token. A grant takes no more deliveries once one of
 *    its messages can be delivered again, and tokens count up from a random start.
 */
export class LeaseTable {
  /** The number of leased messages. */
  count = 0
  /** The number of leased messages whose holders stand for plain connections. */
  plainCount = 0
  readonly #grants = new Map<number, Grant>()
  /** The connections of each holder id. */
  readonly #holders = new Map<string, Holder[]>()
  readonly #linked = new Map<Subscriber, Holder>()
  #lastId = FIRST_GRANT
  #lastToken: number
  /** A cache for {@link grantOf}, since consecutive responses usually have the same grant. */
  #lastFound: Grant | undefined

  /**
   * @param random a number from 0 up to 1, exclusive.
   * @param wallMs keeps the tokens of two starts apart even if `random` repeats.
   */
  constructor(random: number, wallMs: number) {
    this.#lastToken = Math.floor(random * TOKEN_LIMIT + wallMs * 1_024) % TOKEN_LIMIT
  }

  // ---- Holders --------------------------------------------------------------------------------------------------

  /**
   * The connections of a holder that have leases or a subscriber. The array is replaced and never
   * changed, so callers may iterate over it while connections are removed.
   */
  holdersOf(id: string): readonly Holder[] {
    return this.#holders.get(id) ?? []
  }

  linkedTo(subscriber: Subscriber): Holder | undefined {
    return this.#linked.get(subscriber)
  }

  /** Returns the record of a connection, and adds it if there is none. */
  holder(named: LeaseHolder, periodMs: number): Holder {
    const all = this.holdersOf(named.id)
    const known = all.find(({ connection }) => connection === named.connection)
    if (known !== undefined) return known
    const holder = new Holder(named, periodMs)
    this.#holders.set(named.id, [...all, holder])
    return holder
  }

  /** Makes a holder's leases count towards the subscriber's messages in flight. */
  link(subscriber: Subscriber, named: LeaseHolder): Holder {
    const linked = this.#linked.get(subscriber)
    if (linked?.id === named.id && linked.connection === named.connection) return linked
    if (linked !== undefined) this.unlink(linked)
    const holder = this.holder(named, subscriber.msgTimeoutMs)
    this.#detach(holder)
    holder.subscriber = subscriber
    this.name(holder, subscriber.name)
    holder.departure = undefined
    subscriber.inFlight += holder.count
    this.#linked.set(subscriber, holder)
    return holder
  }

  /**
   * Names a holder. The holder's earlier connections from a checkpoint get the name too, since the
   * holder may finish their leases without renewing them.
   */
  name(holder: Holder, name: string | undefined): void {
    if (name === undefined) return
    holder.name = name
    for (const earlier of this.holdersOf(holder.id)) if (earlier.isRestored) earlier.name = name
  }

  unlink(holder: Holder): void {
    this.#detach(holder)
    this.#forgetIfUnused(holder)
  }

  #detach(holder: Holder): void {
    const { subscriber } = holder
    if (subscriber === undefined) return
    // Close the open grant, because the holder's next subscriber has not been told its token.
    if (holder.open !== undefined) this.close(holder.open)
    subscriber.inFlight -= holder.count
    holder.subscriber = undefined
    this.#linked.delete(subscriber)
  }

  #forgetIfUnused(holder: Holder): void {
    if (holder.count > 0 || holder.subscriber !== undefined) return
    const rest = this.holdersOf(holder.id).filter((other) => other !== holder)
    if (rest.length > 0) this.#holders.set(holder.id, rest)
    else this.#holders.delete(holder.id)
  }

  // ---- Grants ---------------------------------------------------------------------------------------------------

  /** The grant with the id that is in a leased message's owner cell. */
  grantOf(id: number): Grant {
    if (this.#lastFound?.id !== id) this.#lastFound = this.#grants.get(id)
    assert(this.#lastFound !== undefined, 'a leased message has a grant')
    return this.#lastFound
  }

  /**
   * The grant for the next delivery to a subscriber with a holder. The subscriber is told the
   * grant's token.
   */
  grantFor(subscriber: Subscriber): Grant {
    const holder = this.#linked.get(subscriber) ?? this.link(subscriber, subscriber.holder!)
    holder.crash = undefined
    holder.open ??= this.grant(holder, this.nextToken())
    subscriber.leased?.(holder.open.token)
    return holder.open
  }

  nextToken(): number {
    this.#lastToken = (this.#lastToken + 1) % TOKEN_LIMIT
    return this.#lastToken
  }

  /** Returns the holder's grant with this token, and adds it if there is none. */
  grant(holder: Holder, token: number): Grant {
    const known = holder.grants.get(token)
    if (known !== undefined) return known
    do this.#lastId = this.#lastId === LAST_GRANT ? FIRST_GRANT : this.#lastId - 1
    while (this.#grants.has(this.#lastId))
    const grant = new Grant(this.#lastId, token, holder, this)
    this.#grants.set(grant.id, grant)
    holder.grants.set(token, grant)
    return grant
  }

  /**
   * Gives the grant no more deliveries. Must be called when one of the grant's messages may be
   * delivered again.
   */
  close(grant: Grant): void {
    if (grant.holder.open !== grant) return
    grant.holder.open = undefined
    this.counted(grant, 0)
  }

  counted(grant: Grant, change: number): void {
    const { holder } = grant
    this.count += change
    if (holder.graceMs === 0) this.plainCount += change
    holder.count += change
    if (holder.subscriber !== undefined) holder.subscriber.inFlight += change
    if (grant.inFlight > 0 || holder.open === grant) return
    this.#lastFound = undefined
    this.#grants.delete(grant.id)
    holder.grants.delete(grant.token)
    this.#forgetIfUnused(holder)
  }

  /** Voids all tokens, because the channel has forgotten its messages. */
  clear(): void {
    for (const grant of this.#grants.values()) {
      grant.holder.open = undefined
      grant.inFlight = 0
    }
  }
}
