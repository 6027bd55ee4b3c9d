import { isIdle, type LeaseHolder, type Subscriber } from '../consumers/subscriber.ts'

interface Suspects {
  readonly suspectCount: number
}

/**
 * Reserves connections for suspects: messages that may have crashed a consumer. A suspect is the
 * only message in flight on its connection, so the next crash can be attributed to it. A worker
 * that keeps suspects apart by itself is neither drained nor reserved.
 *
 * A channel has one instance for all its sources, because they share its connections.
 */
export class Isolation {
  /** Ids of the subscribers that were given a suspect. */
  #reserved: Set<number> | undefined
  /**
   * The subscriber that gets no messages, so that it becomes idle and can take a suspect. Only one
   * is drained at a time, so that the others keep working.
   */
  #draining: { readonly subscriber: Subscriber; readonly queue: Suspects } | undefined
  /** For the workers that keep suspects apart: the number of the last suspect that each was given. */
  #turns: WeakMap<LeaseHolder, number> | undefined
  #turnCount = 0

  get isActive(): boolean {
    return this.#reserved !== undefined || this.#draining !== undefined
  }

  /**
   * The order in which to offer suspects. A worker may return one, which must then go to another.
   * The ready list does not ensure that, because regular messages reorder it.
   */
  inTurn(ready: readonly Subscriber[]): Subscriber[] {
    const turnOf = ({ holder }: Subscriber): number => (holder && this.#turns?.get(holder)) ?? 0
    return ready.toSorted((a, b) => turnOf(a) - turnOf(b))
  }

  /** Whether the subscriber must not get regular messages. */
  isReserved({ id }: Subscriber): boolean {
    return this.#reserved?.has(id) === true || this.#drainingId() === id
  }

  /**
   * Drains the subscriber for a suspect in `queue`, unless it is reserved or another one is
   * draining.
   */
  drain(subscriber: Subscriber, queue: Suspects): void {
    if (subscriber.holder?.separatesSuspects === true) return
    if (this.isReserved(subscriber) || this.#drainingId() !== undefined) return
    this.#draining = { subscriber, queue }
  }

  /** Reserves a subscriber that was given a suspect, until {@link release}. */
  reserve(subscriber: Subscriber): void {
    if (subscriber.holder?.separatesSuspects === true) {
      this.#turns ??= new WeakMap()
      this.#turns.set(subscriber.holder, ++this.#turnCount)
      return
    }
    this.forget(subscriber)
    this.#reserved ??= new Set()
    this.#reserved.add(subscriber.id)
  }

  /** Releases a subscriber whose suspect is no longer in flight. Returns whether it did. */
  release(subscriber: Subscriber): boolean {
    if (this.#reserved?.has(subscriber.id) !== true || !isIdle(subscriber)) return false
    this.forget(subscriber)
    return true
  }

  forget({ id }: Subscriber): void {
    this.#reserved?.delete(id)
    if (this.#reserved?.size === 0) this.#reserved = undefined
    if (this.#draining?.subscriber.id === id) this.#draining = undefined
  }

  /**
   * The id of the subscriber that is being drained, if any. Draining ends here once no suspect is
   * left or the subscriber is no longer ready.
   */
  #drainingId(): number | undefined {
    if (this.#draining === undefined) return undefined
    const { subscriber, queue } = this.#draining
    if (queue.suspectCount > 0 && subscriber.room() > 0) return subscriber.id
    this.#draining = undefined
    return undefined
  }
}
