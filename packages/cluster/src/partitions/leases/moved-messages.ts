import type { AlarmTarget, RemoteSource, RequeueKind, Subscriber } from '@tsq/broker'
import { readSequence } from '@tsq/protocol'

import { formatLease, type HolderContext } from './context.ts'
import type { LeaseAction, Moved } from '../exchange/lease-formats.ts'
import type { FinalOutcomes } from './lease-calls.ts'

/**
 * How long a call is repeated. It outlasts a failover of the successor, after which the leases get
 * another period however short that is.
 */
const TRY_MS = 60_000

/**
 * The messages that a plain consumer had in flight when their shard was handed over. They are leases
 * on the successor, and this node is their holder: it turns the consumer's FIN, REQ, TOUCH and
 * disconnect into calls. The consumer notices nothing.
 */
export class MovedMessages implements RemoteSource, AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  readonly moved: Moved
  readonly #context: HolderContext
  readonly #subscriber: Subscriber
  /** By sequence bits, earliest first. */
  readonly #deadlines = new Map<number, number>()
  /** Those whose renewal is on its way. */
  readonly #renewing = new Set<number>()
  readonly #calls = new Set<Promise<FinalOutcomes>>()
  /** Set while it is one of the sources of a subscriber of this node. */
  #onEnd: (() => void) | undefined
  #isSubscribed = false

  constructor(context: HolderContext, subscriber: Subscriber, moved: Moved) {
    this.#context = context
    this.#subscriber = subscriber
    this.moved = moved
    // The successor starts the same period a moment later.
    const deadline = context.broker.clock.now() + subscriber.msgTimeoutMs
    for (const sequence of moved.sequences) this.#deadlines.set(sequence, deadline)
    subscriber.inFlightElsewhere += this.#deadlines.size
    context.broker.alarms.set(this, deadline)
  }

  /** Takes the responses of a subscriber of this node from now on. */
  join(onEnd: () => void): void {
    this.#onEnd = onEnd
    this.#isSubscribed = true
    this.#context.channel.sources.addRemote(this)
  }

  get inFlightCount(): number {
    return this.#deadlines.size
  }

  dispatch(): boolean {
    return false
  }

  finish(subscriber: Subscriber, source: Buffer, offset: number): boolean {
    return this.#respond(subscriber, source, offset, { finish: true })
  }

  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    how: RequeueKind,
  ): boolean {
    return this.#respond(subscriber, source, offset, { requeue: { delayMs, how } })
  }

  #respond(subscriber: Subscriber, source: Buffer, offset: number, action: LeaseAction): boolean {
    const sequence = this.#find(subscriber, source, offset)
    if (sequence === undefined) return false
    this.#delete(sequence)
    void this.#send(action, [sequence])
    return true
  }

  touch(subscriber: Subscriber, source: Buffer, offset: number): boolean {
    const sequence = this.#find(subscriber, source, offset)
    if (sequence === undefined) return false
    if (this.#renewing.has(sequence)) return true
    this.#renewing.add(sequence)
    this.#deadlines.delete(sequence)
    this.#deadlines.set(sequence, this.#context.broker.clock.now() + subscriber.msgTimeoutMs)
    void this.#renew(sequence)
    return true
  }

  async #renew(sequence: number): Promise<void> {
    const verdicts = await this.#send({ renew: { reclaims: false } }, [sequence])
    this.#renewing.delete(sequence)
    if ([...verdicts.values()].includes('lost')) this.#delete(sequence)
  }

  unsubscribe(subscriber: Subscriber, inFlight: number): void {
    if (subscriber !== this.#subscriber) return
    const { broker, topic } = this.#context
    this.#isSubscribed = false
    // A node that was cut off closes its consumers' connections, while their handlers run on.
    if (topic.own.isStopping && !broker.isStopping) this.close()
    else this.leave(inFlight, broker.isStopping || subscriber.isTurnedAway === true)
  }

  /** The consumer has disconnected, with `inFlight` messages from all sources. */
  leave(inFlight: number, isInterrupted: boolean): void {
    const sequences = [...this.#deadlines.keys()]
    this.close()
    if (sequences.length === 0) return
    const disconnect = { holder: this.moved.holder, inFlight, isInterrupted, isSilent: false }
    // It must not overtake a response, whose message would then be delivered again.
    void Promise.all(this.#calls).then(() => this.#send({ disconnect }, sequences))
  }

  /** Forgets the messages. Their leases go on. */
  close(): void {
    for (const sequence of this.#deadlines.keys()) this.#delete(sequence)
  }

  wake(nowMs: number): number {
    for (const [sequence, deadline] of this.#deadlines) {
      if (deadline > nowMs) return deadline
      this.#delete(sequence)
    }
    if (this.#onEnd === undefined) return Infinity
    this.#context.channel.sources.removeRemote(this)
    this.#onEnd()
    this.#onEnd = undefined
    return Infinity
  }

  #find(subscriber: Subscriber, source: Buffer, offset: number): number | undefined {
    if (subscriber !== this.#subscriber) return undefined
    // With 0 as the reference, the result is the sequence bits.
    const sequence = readSequence(source, offset, this.moved.prefixes, 0)
    return this.#deadlines.has(sequence) ? sequence : undefined
  }

  #delete(sequence: number): void {
    if (!this.#deadlines.delete(sequence)) return
    const { broker, channel } = this.#context
    this.#subscriber.inFlightElsewhere -= 1
    if (this.#isSubscribed) channel.ready(this.#subscriber)
    // Not at once, because the channel may be going through its sources.
    if (this.#deadlines.size === 0) broker.alarms.set(this, broker.clock.now())
  }

  #send(action: LeaseAction, sequences: readonly number[]): Promise<FinalOutcomes> {
    const { broker, calls, topic, channel } = this.#context
    const { prefixes, token } = this.moved
    const leases = sequences.map((sequence) => formatLease(prefixes[0]!, sequence, token))
    const endMs = broker.clock.now() + TRY_MS
    const call = { topic: topic.name, channel: channel.name, action }
    const sent = calls.send(call, leases, () => broker.clock.now() < endMs)
    this.#calls.add(sent)
    void sent.then(() => this.#calls.delete(sent))
    return sent
  }
}
