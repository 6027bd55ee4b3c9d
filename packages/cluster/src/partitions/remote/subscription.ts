// Hot: runs for every message that a relay delivers.

import {
  type AlarmTarget,
  type Broker,
  type RequeueKind,
  type Subscriber,
  totalInFlight,
} from '@tsq/broker'
import { formatToken, frameBytesAt, MESSAGE_ID_BYTES, MESSAGE_ID_OFFSET } from '@tsq/protocol'

import type { Moved } from '../exchange/lease-formats.ts'
import type { RemoteLeases } from '../leases/remote-leases.ts'
import { InFlightIds } from './in-flight-ids.ts'
import { FETCH_MS, type Messages } from '../exchange/records.ts'
import type { RecordQueue } from '../exchange/record-queue.ts'

/** The initial room for the ids of a `finish` record. It doubles when a turn finishes more. */
const FINISHED_BYTES = 16 * MESSAGE_ID_BYTES

export interface SubscriptionHost {
  readonly broker: Broker
  readonly watch: number
  readonly queue: RecordQueue
  mayDeliverTo(subscriber: Subscriber, isSuspect: boolean): boolean
  deliveredSuspect(subscriber: Subscriber): void
  leasesOf(subscriber: Subscriber): RemoteLeases
  requestTurn(): void
}

interface OpenFetch {
  readonly count: number
  readonly sentMs: number
  readonly limitMs: number
  readonly takesSuspect: boolean
  /** The leader's response, from its arrival until the turn dispatches. */
  response: { readonly messages: Messages; readonly frames: Buffer } | undefined
}

/** On a relay: what one consumer has from one remote partition. */
export class Subscription implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  isDirty = false
  /** The part of the subscriber's `inFlightElsewhere` that is from here. */
  inFlight = 0
  readonly #host: SubscriptionHost
  readonly #subscriber: Subscriber
  readonly #ids = new InFlightIds()
  #open: OpenFetch | undefined
  #lastFetch = 0
  #finished = Buffer.alloc(0)
  #finishedBytes = 0

  constructor(host: SubscriptionHost, subscriber: Subscriber) {
    this.#host = host
    this.#subscriber = subscriber
  }

  get isFetching(): boolean {
    return this.#open !== undefined
  }

  fetch(count: number, takesSuspect: boolean): void {
    const { broker, queue, watch } = this.#host
    const { id: consumer, name, msgTimeoutMs, sampleRate, takesHeaders = false } = this.#subscriber
    const { mayDiscard = false, holder } = this.#subscriber
    const identity = { consumer, name, msgTimeoutMs, sampleRate, takesHeaders, mayDiscard, holder }
    const sentMs = broker.clock.now()
    this.#open = { count, takesSuspect, sentMs, limitMs: queue.fetchMs, response: undefined }
    this.#reserve(count)
    broker.alarms.set(this, this.#fetchEndMs())
    identity.msgTimeoutMs += this.#open.limitMs - FETCH_MS
    queue.send('fetch', watch, { ...identity, fetch: ++this.#lastFetch, count, takesSuspect })
  }

  #reserve(count: number): void {
    this.#subscriber.reserved = (this.#subscriber.reserved ?? 0) + count
  }

  /**
   * Keeps the frames for {@link dispatch}. A turn writes to the disk before it writes to sockets,
   * and a disk can hang for longer than the leader's mandate lasts. So the mandate is checked after
   * the turn's commit, as it is for a local partition.
   */
  receive(messages: Messages, frames: Buffer): void {
    if (this.#open === undefined || messages.fetch !== this.#lastFetch) return
    this.#open.response ??= { messages, frames }
    if (!this.isDirty) this.#host.broker.turn.addFetched(this)
  }

  /** Passes on as many of the fetched messages as the consumer may still get. */
  dispatch(): void {
    const open = this.#open
    if (open?.response === undefined) return
    const { messages, frames } = open.response
    const host = this.#host
    const subscriber = this.#subscriber
    const nowMs = host.broker.clock.now()
    const isInTime = nowMs - open.sentMs < Math.min(open.limitMs, messages.mandateMs)
    // Not `room()`: a full socket can queue one more fetch.
    const room = Math.max((subscriber.readyCount ?? 0) - totalInFlight(subscriber), 0)
    const mayDeliver = isInTime && host.mayDeliverTo(subscriber, open.takesSuspect)
    const count = mayDeliver ? Math.min(messages.count, room) : 0
    this.#accept(count)
    if (count === 0) return
    let end = 0
    for (let i = 0; i < count; i++) end += frameBytesAt(frames, end)
    const accepted = frames.subarray(0, end)
    if (messages.token === undefined) this.#track(accepted, nowMs)
    else this.#lease(accepted, messages.token)
    if (open.takesSuspect) host.deliveredSuspect(subscriber)
    subscriber.deliver(accepted, count, undefined)
  }

  #track(frames: Buffer, nowMs: number): void {
    const deadline = Math.ceil(nowMs + this.#subscriber.msgTimeoutMs)
    for (let at = 0; at < frames.length; at += frameBytesAt(frames, at)) {
      this.#ids.set(frames, at + MESSAGE_ID_OFFSET, deadline)
    }
    this.#recount()
    this.#host.broker.alarms.set(this, deadline)
  }

  #lease(frames: Buffer, token: number): void {
    const digits = formatToken(token)
    const leases = this.#host.leasesOf(this.#subscriber)
    for (let at = 0; at < frames.length; at += frameBytesAt(frames, at)) {
      const start = at + MESSAGE_ID_OFFSET
      const id = frames.toString('latin1', start, start + MESSAGE_ID_BYTES)
      leases.received(id + digits)
    }
    this.#subscriber.leased!(token)
  }

  /** Gives up the messages that have moved to another leader. Returns those without a response. */
  takeMoved(moved: Moved): Moved {
    this.dispatch()
    this.sendFinished()
    const sequences = moved.sequences.filter((sequence) =>
      moved.prefixes.some((prefix) => this.#ids.deleteSequence(prefix, sequence)),
    )
    this.#recount()
    return { ...moved, sequences }
  }

  /** Ends the open fetch, if there is one. The leader takes back all but the first `count` messages. */
  #accept(count: number): void {
    if (this.#open === undefined) return
    const { queue, watch } = this.#host
    this.#reserve(-this.#open.count)
    this.#open = undefined
    queue.sendLater('accept', watch, {
      consumer: this.#subscriber.id,
      fetch: this.#lastFetch,
      count,
    })
    this.#host.requestTurn()
  }

  #recount(): void {
    if (this.#ids.size < this.inFlight) this.#host.requestTurn()
    this.#subscriber.inFlightElsewhere += this.#ids.size - this.inFlight
    this.inFlight = this.#ids.size
  }

  /** Frees RDY even if the leader has died. */
  wake(nowMs: number): number {
    if (nowMs >= this.#fetchEndMs()) this.#accept(0)
    const next = this.#ids.expire(nowMs)
    this.#recount()
    return Math.min(next, this.#fetchEndMs())
  }

  #fetchEndMs(): number {
    return this.#open === undefined ? Infinity : this.#open.sentMs + this.#open.limitMs
  }

  /** {@link sendFinished} must follow in this turn. */
  finish(source: Buffer, offset: number): boolean {
    if (!this.#ids.delete(source, offset)) return false
    if (this.#finishedBytes === this.#finished.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(2 * this.#finishedBytes, FINISHED_BYTES))
      larger.set(this.#finished)
      this.#finished = larger
    }
    const finished = this.#finished
    for (let i = 0; i < MESSAGE_ID_BYTES; i++)
      finished[this.#finishedBytes + i] = source[offset + i]!
    this.#finishedBytes += MESSAGE_ID_BYTES
    this.#recount()
    return true
  }

  /** @param mayWait whether they may wait briefly for the next record. */
  sendFinished(mayWait = false): void {
    if (this.#finishedBytes === 0) return
    const ids = Buffer.from(this.#finished.subarray(0, this.#finishedBytes))
    this.#finishedBytes = 0
    const { queue, watch } = this.#host
    queue[mayWait ? 'sendLater' : 'send']('finish', watch, { consumer: this.#subscriber.id }, [ids])
  }

  requeue(source: Buffer, offset: number, delayMs: number, how: RequeueKind): boolean {
    if (!this.#ids.delete(source, offset)) return false
    const { queue, watch } = this.#host
    queue.send('requeue', watch, { consumer: this.#subscriber.id, delayMs, how }, [
      copyId(source, offset),
    ])
    this.#recount()
    return true
  }

  touch(source: Buffer, offset: number): boolean {
    if (!this.#ids.delete(source, offset)) return false
    const { broker, queue, watch } = this.#host
    this.#ids.set(source, offset, Math.ceil(broker.clock.now() + this.#subscriber.msgTimeoutMs))
    queue.send('touch', watch, { consumer: this.#subscriber.id }, [copyId(source, offset)])
    return true
  }

  /** The consumer has disconnected, with `inFlight` messages from all sources. */
  leave(inFlight: number): void {
    const { broker, queue, watch } = this.#host
    this.close()
    queue.send('leave', watch, {
      consumer: this.#subscriber.id,
      inFlight,
      isInterrupted: broker.isStopping || this.#subscriber.isTurnedAway === true,
      isSilent: this.#subscriber.isSilent,
      isClosing: this.#subscriber.isClosing,
    })
  }

  close(): void {
    this.sendFinished()
    this.wake(Infinity)
    this.#host.broker.alarms.drop(this)
  }
}

function copyId(source: Buffer, offset: number): Buffer {
  return Buffer.from(source.subarray(offset, offset + MESSAGE_ID_BYTES))
}
