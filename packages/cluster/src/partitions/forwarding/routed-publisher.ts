// Hot: every publish to a partitioned topic goes through here.

import {
  type AckWaiter,
  forEachNumbered,
  type NumberedBatch,
  type Publisher,
  type PublishFailure,
  type PublishOutcome,
  type Receipt,
  type Replacement,
} from '@tsq/broker'
import {
  type ChannelName,
  HEADERS_LENGTH_BYTES,
  MESSAGE_ID_BYTES,
  readUint32,
  type TopicName,
  writeMessageId,
} from '@tsq/protocol'

import { DUPLICATE, KIND, type MessageKind, TAKEN, WAS_PENDING } from './batch.ts'
import type { Forwarder } from './forwarder.ts'
import { IdQueue, type QueueOwner, type SharedIds, type WaitingPublish } from './id-queue.ts'
import { Habit, type Sender } from './sender.ts'

const SIZE_BYTES = 4
const PENDING = -1
const PROBES: Partial<Record<MessageKind, MessageKind>> = {
  [KIND.plain]: KIND.plainProbe,
  [KIND.withHeaders]: KIND.probeWithHeaders,
  [KIND.replacement]: KIND.replacementProbe,
}
/** Results that have been reported are dropped once this many have accumulated. */
const MAX_REPORTED_RESULTS = 1_024

/** What a publisher needs from its topic's router. */
export interface Routes {
  readonly name: TopicName
  readonly generation: number
  readonly isClosed: boolean
  readonly refusal: PublishFailure | undefined
  readonly target: Buffer
  /** Set if every partition must be asked about the id of a replacement or a cancellation. */
  readonly sharedIds: SharedIds | undefined
  forwarderOf(shard: number): Forwarder
  targetFor(channel: ChannelName, isReturn?: boolean): Buffer
  /**
   * The forwarder to the message's partition; undefined if there are several, and the message has neither a key nor an id.
   */
  forwarderFor(source: Buffer, headers: number, body: number, end: number): Forwarder | undefined
  anyForwarder(): Forwarder
  /**
   * The probers of the partitions that may know the message's id from before the partition count
   * changed. The array is valid until the next call.
   */
  probersFor(source: Buffer, headers: number, body: number, end: number): readonly Forwarder[]
  onDefect(error: unknown): void
}

let lastId = 0

/**
 * One connection's publishes to a partitioned topic. This class has the methods of a log's
 * `Intake`, but numbers the messages itself, since their sequence numbers are known only once a
 * leader has stored them.
 */
export class RoutedPublisher implements Publisher, QueueOwner {
  readonly id = (lastId = (lastId + 1) >>> 0)
  readonly name: TopicName
  readonly intake = this
  readonly habit = new Habit()
  /** Only a leader can tell. See {@link isTaken}. */
  readonly wasTaken = false
  hasTakenIds = false
  failedNumber = Infinity
  partitionTag: number | undefined
  readonly #routes: Routes
  /**
   * For each message from `#firstNumber` on: the leader's result, and the id prefix of the
   * message's partition.
   */
  readonly #results: number[] = []
  readonly #idPrefixes: number[] = []
  #firstNumber = 1
  /** The messages below this number are stored. */
  #storedNumber = 1
  #failure: PublishFailure | undefined
  #waiter: AckWaiter | undefined
  #idQueue: IdQueue | undefined
  #settling: { readonly number: number; readonly resolve: () => void } | undefined

  constructor(routes: Routes) {
    this.name = routes.name
    this.partitionTag = routes.generation | 0
    this.#routes = routes
  }

  /**
   * A publisher is replaced only once all its messages are stored. If one were refused later, the
   * new publisher's messages would overtake its retry.
   */
  get isStale(): boolean {
    return this.#routes.isClosed && this.#storedNumber === this.endSequence
  }

  get endSequence(): number {
    return this.#firstNumber + this.#results.length
  }

  publish(source: Buffer, start: number, end: number, delayMs: number): number {
    return this.#forward(this.#routes.target, KIND.plain, source, start, end, delayMs)
  }

  publishWithHeaders(source: Buffer, start: number, end: number, delayMs: number): number {
    return this.#forward(this.#routes.target, KIND.withHeaders, source, start, end, delayMs)
  }

  replace(message: Buffer, delayMs: number): Replacement {
    const from = this.#forward(
      this.#routes.target,
      KIND.replacement,
      message,
      0,
      message.length,
      delayMs,
    )
    return {
      from,
      result: () => {
        const result = this.#results[from - this.#firstNumber]!
        if (Number.isInteger(result)) return result === DUPLICATE ? 'duplicate' : 'added'
        return result === WAS_PENDING ? 'running' : 'replaced'
      },
    }
  }

  publishMany(source: Buffer, start: number, count: number): number {
    const first = this.endSequence
    for (let i = 0, at = start; i < count; i++) {
      const body = at + SIZE_BYTES
      at = body + readUint32(source, at)
      this.publish(source, body, at, 0)
    }
    return first
  }

  /** Each message is forwarded with its own id, which chooses its partition as it does for a resend. */
  publishNumbered(batch: NumberedBatch): number {
    const first = this.endSequence
    forEachNumbered(batch, (message, end, delayMs) => {
      this.publishWithHeaders(message, 0, end, delayMs)
    })
    return first
  }

  publishFor(channel: ChannelName, message: Buffer, hasHeaders: boolean, isOwn?: boolean): number {
    const kind = hasHeaders ? KIND.withHeaders : KIND.plain
    const target = this.#routes.targetFor(channel, isOwn)
    return this.#forward(target, kind, message, 0, message.length, 0)
  }

  #forward(
    target: Buffer,
    kind: MessageKind,
    source: Buffer,
    start: number,
    end: number,
    delayMs: number,
  ): number {
    if (this.#failure !== undefined) throw this.#failure
    const { refusal } = this.#routes
    if (refusal !== undefined) throw refusal
    const headers = kind === KIND.plain ? start : start + HEADERS_LENGTH_BYTES
    const body = kind === KIND.plain ? start : headers + source.readUInt16BE(start)
    let forwarder = this.#routes.forwarderFor(source, headers, body, end)
    if (forwarder === undefined) {
      // Drop the tag. A message without a key stays in a partition of this node, so a client that
      // followed the tag and sent all such messages here would leave the other nodes idle.
      this.partitionTag = undefined
      forwarder = this.#routes.anyForwarder()
    }
    const number = this.endSequence
    // A message for one channel is not deduplicated.
    const shared = target === this.#routes.target ? this.#routes.sharedIds : undefined
    if (this.#idQueue?.isEmpty === false || shared?.intents.supersedes(source, headers, body)) {
      const intent = shared?.intents.read(source, headers, body, end)
      const message = Buffer.from(source.subarray(start, end))
      this.#idQueue ??= new IdQueue(this, shared!)
      this.#idQueue.add({ number, target, kind, message, delayMs, shard: forwarder.shard, intent })
    } else {
      forwarder.add(this, number, target, kind, delayMs, source, start, end)
      this.#probeFormer(forwarder, target, kind, delayMs, source, start, end)
    }
    this.#results.push(PENDING)
    this.#idPrefixes.push(PENDING)
    return number
  }

  whenSettledBelow(number: number): Promise<void> {
    return new Promise((resolve) => {
      this.#settling = { number, resolve }
      this.#checkSettled()
    })
  }

  #checkSettled(): void {
    const settling = this.#settling
    if (settling === undefined) return
    if (this.#storedNumber < settling.number && this.#failure === undefined) return
    this.#settling = undefined
    settling.resolve()
  }

  release(sender: Sender, publish: WaitingPublish, probesFormer: boolean): void {
    const { number, target, kind, message, delayMs, shard } = publish
    const forwarder = this.#routes.forwarderOf(shard)
    forwarder.add(sender, number, target, kind, delayMs, message, 0, message.length)
    if (probesFormer)
      this.#probeFormer(forwarder, target, kind, delayMs, message, 0, message.length)
  }

  /**
   * Looks for the id of the forwarder's last message in the partitions that had its key under
   * earlier partition counts.
   */
  #probeFormer(
    forwarder: Forwarder,
    target: Buffer,
    kind: MessageKind,
    delayMs: number,
    source: Buffer,
    start: number,
    end: number,
  ): void {
    if (target !== this.#routes.target) return
    const headers = kind === KIND.plain ? start : start + HEADERS_LENGTH_BYTES
    const body = kind === KIND.plain ? start : headers + source.readUInt16BE(start)
    for (const prober of this.#routes.probersFor(source, headers, body, end)) {
      forwarder.probeLast(prober, target, PROBES[kind]!, delayMs, source, start, end)
    }
  }

  /**
   * Must be called with ascending ranges, because the receipts of messages before `from` are
   * forgotten.
   */
  outcomeOf(from: number, to: number): PublishOutcome {
    const reported = Math.min(from, this.#storedNumber) - this.#firstNumber
    if (reported >= MAX_REPORTED_RESULTS && 2 * reported >= this.#results.length) {
      this.#results.splice(0, reported)
      this.#idPrefixes.splice(0, reported)
      this.#firstNumber += reported
    }
    if (this.failedNumber < to) return this.#failure!
    return to <= this.#storedNumber ? 'acknowledged' : 'pending'
  }

  awaitAck(waiter: AckWaiter): void {
    this.#waiter = waiter
  }

  isTaken(number: number): boolean {
    return this.#results[number - this.#firstNumber] === TAKEN
  }

  receiptOf(number: number): Receipt | undefined {
    const sequence = Math.floor(this.#results[number - this.#firstNumber]!)
    if (sequence === DUPLICATE) return undefined
    const id = Buffer.allocUnsafe(MESSAGE_ID_BYTES)
    writeMessageId(id, 0, this.#idPrefixes[number - this.#firstNumber]!, sequence)
    return { id: id.toString('latin1'), sequence }
  }

  // ---- What the forwarders report -------------------------------------------------------------------------------

  stored(number: number, sequence: number, idPrefix: number): void {
    const results = this.#results
    this.#idPrefixes[number - this.#firstNumber] = idPrefix
    results[number - this.#firstNumber] = sequence
    if (sequence === TAKEN) this.hasTakenIds = true
    while ((results[this.#storedNumber - this.#firstNumber] ?? PENDING) !== PENDING) {
      this.#storedNumber += 1
    }
    this.#checkSettled()
  }

  failed(number: number, failure: PublishFailure): void {
    if (number >= this.failedNumber) return
    this.failedNumber = number
    this.#failure = failure
    this.#checkSettled()
  }

  wake(): void {
    const waiter = this.#waiter
    this.#waiter = undefined
    try {
      waiter?.acked()
    } catch (error) {
      this.#routes.onDefect(error)
    }
  }
}
