// Hot: gathers the messages for one shard.

import { type Clock, PublishFailure, TopicFull } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import { type Refusal, REFUSALS, TOPIC_NAMES } from '../peers/messages.ts'
import { type Leader, type Peers, takesRequests } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import { NotDelivered } from '../../replication/transport.ts'
import { MESSAGE_HEADER_BYTES, type MessageKind, PREFIX_OFFSET, RESULT_BYTES } from './batch.ts'
import type { BatchBuffers } from './batch-buffers.ts'
import { type Batch, BatchQueue } from './batch-queue.ts'
import { Probes } from './probes.ts'
import { ReturningSenders } from './returning-senders.ts'
import { LARGE_BATCH_BYTES, type SendWindow } from './send-window.ts'
import type { Sender, ShardQueue } from './sender.ts'

const MAX_BATCH_BYTES = 256 * 1024
/** The delay before an undelivered batch is sent again, unless a new leader announces itself sooner. */
const RESEND_MS = 100
/**
 * While a leader is opening its shard: how often to ask whether the waiting topics are open, and
 * the timeout of that request.
 */
const OPEN_POLL_MS = 20
const OPEN_RESPONSE_MS = 2_000
/** How much longer than the quorum timeout the leader gets for its response. */
const RESPONSE_MARGIN_MS = 3_000
/** Publishes count as stalled once they have waited this long for one leader. */
const STALLED_MS = 5_000
/** If no further publishes follow, a failure stops counting as a stall after this long. */
const FAILURE_KEPT_MS = 30_000

/** Reported when a shard has a leader, and yet makes no progress. */
export interface Stall {
  readonly ms: number
  readonly reason: string
}

/** The attempts to reach one leader since that leader last confirmed a batch. */
interface Unconfirmed {
  readonly term: number
  readonly sinceMs: number
  /** The last batch that failed. */
  failure?: { readonly atMs: number; readonly reason: string }
}

export interface ForwarderContext {
  readonly clock: Clock
  readonly peers: Peers
  readonly requests: Requests
  readonly window: SendWindow
  readonly buffers: BatchBuffers
  readonly quorumTimeoutMs: number
}

/**
 * Sends messages to a shard's leader, one batch at a time so that the messages keep their order. A
 * batch that certainly had no effect is sent to the next leader. A batch with an unknown outcome
 * fails, since another leader could store it a second time.
 *
 * The next batch waits only for the senders that are about to return. The leader in turn delays its
 * next record for the nodes that it has just responded to (`GroupCommit`).
 */
export class Forwarder implements ShardQueue {
  readonly shard: number
  readonly #context: ForwarderContext
  readonly #waiting: BatchQueue
  readonly #returning: ReturningSenders
  /** The batch of the last message that was added. */
  #added: Batch | undefined
  #current: Batch | undefined
  #unconfirmed: Unconfirmed | undefined
  #isSending = false
  #onLeaderChange: (() => void) | undefined

  constructor(shard: number, context: ForwarderContext) {
    this.shard = shard
    this.#context = context
    const batchBytes = Math.min(MAX_BATCH_BYTES, context.requests.fragmentBytes)
    this.#waiting = new BatchQueue(shard, batchBytes, context)
    this.#returning = new ReturningSenders(context.clock)
  }

  /** Undefined while the leader confirms this node's publishes, or no publishes are waiting. */
  get stall(): Stall | undefined {
    if (this.#current === undefined && this.#isFailureOver()) return undefined
    const { clock, peers } = this.#context
    const { term, sinceMs = Infinity, failure } = this.#unconfirmed ?? {}
    const ms = clock.now() - sinceMs
    if (ms < STALLED_MS || term !== peers.leaderOf(this.shard)?.term) return undefined
    return { ms, reason: failure?.reason ?? 'its leader does not confirm publishes' }
  }

  /**
   * Whether the last failure no longer counts as a stall. That is so if the failure is old, or if
   * this node was cut off at the time, which says nothing about the leader.
   */
  #isFailureOver(): boolean {
    const { clock, peers } = this.#context
    const atMs = this.#unconfirmed?.failure?.atMs ?? Infinity
    return atMs <= peers.returnedMs || clock.now() - atMs > FAILURE_KEPT_MS
  }

  /** Resolves once the messages that were added so far are stored or have failed. */
  flushed(): Promise<void> {
    const last = this.#waiting.last ?? this.#current
    return new Promise((resolve) => (last === undefined ? resolve() : (last.onDone = resolve)))
  }

  add(
    sender: Sender,
    number: number,
    target: Buffer,
    kind: MessageKind,
    delayMs: number,
    source: Buffer,
    start: number,
    end: number,
  ): void {
    const bytes = target.length + MESSAGE_HEADER_BYTES + end - start
    const batch = (this.#added = this.#waiting.batchFor(sender.name, bytes))
    const { writer } = batch
    this.#waiting.bytes -= writer.length
    batch.offsets.push(writer.add(target, kind, sender.id, delayMs, source, start, end))
    this.#waiting.bytes += writer.length
    batch.senders.push(sender)
    batch.numbers.push(number)
    this.#returning.added(sender)
    this.#sendSoon()
  }

  /**
   * Holds back the message that was just added, until another partition has been checked for a
   * message with the same id.
   *
   * @param prober a forwarder that carries only probes. If it carried messages too, two forwarders
   * could wait for each other.
   */
  probeLast(
    prober: Forwarder,
    target: Buffer,
    kind: MessageKind,
    delayMs: number,
    source: Buffer,
    start: number,
    end: number,
  ): void {
    const batch = this.#added!
    batch.probes ??= new Probes(batch)
    batch.probes.sendLast(prober, target, kind, delayMs, source, start, end)
  }

  #sendSoon(): void {
    if (this.#isSending) return
    this.#isSending = true
    this.#context.clock.soon(() => void this.#sendAll())
  }

  /** Must be called when a node has announced itself. */
  statusChanged(): void {
    this.#onLeaderChange?.()
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.first !== undefined) {
      const returns =
        this.#waiting.bytes < LARGE_BATCH_BYTES ? this.#returning.complete() : undefined
      if (returns !== undefined) await returns
      // The batch stays in the queue while it waits for a slot, so that other topics can still add
      // messages to it.
      const release = this.#needsSlot(this.#waiting.first)
        ? await this.#context.window.acquire()
        : undefined
      const batch = this.#waiting.shift()!
      this.#current = batch
      if (this.#isFailureOver()) this.#unconfirmed = undefined
      if (batch.probes !== undefined) await batch.probes.done()
      if (batch.senders.length > 0) await this.#complete(batch)
      release?.()
      for (const sender of batch.senders) sender.wake()
      batch.onDone?.()
    }
    this.#current = this.#added = undefined
    this.#isSending = false
  }

  /** Delivers a batch, and tells the batch's senders the outcome. */
  async #complete(batch: Batch): Promise<void> {
    const { clock } = this.#context
    const startMs = clock.now()
    try {
      report(batch, await this.#deliver(batch))
      this.#returning.answered(batch.senders, clock.now() - startMs)
      this.#unconfirmed = undefined
      // Release the buffer only on success. After a failure, a request that is no longer awaited
      // may still read the buffer.
      batch.writer.release()
    } catch (cause) {
      const failure = new PublishFailure('replication', (cause as Error).message, { cause })
      if (this.#unconfirmed !== undefined) {
        this.#unconfirmed.failure = { atMs: clock.now(), reason: failure.message }
      }
      batch.senders.forEach((sender, i) => sender.failed(batch.numbers[i]!, failure))
    }
  }

  /**
   * Whether a batch needs a slot in the send window. A batch must not hold a slot while it waits
   * for a leader, or for its probes, which need a slot too.
   */
  #needsSlot({ writer, probes }: Batch): boolean {
    if (writer.length < LARGE_BATCH_BYTES || probes !== undefined) return false
    return this.#context.peers.leaderOf(this.shard)?.isServing === true
  }

  async #deliver(batch: Batch): Promise<Buffer> {
    const { senders, numbers, offsets, sinceMs } = batch
    const { clock, peers, quorumTimeoutMs } = this.#context
    let reason = 'it has no leader'
    do {
      const leader = peers.leaderOf(this.shard)
      if (leader !== undefined && takesRequests(leader)) {
        const { writer } = batch
        if (this.#unconfirmed?.term !== leader.term)
          this.#unconfirmed = { term: leader.term, sinceMs: clock.now() }
        for (let i = 0; i < senders.length; i++) {
          if (numbers[i]! > senders[i]!.failedNumber) writer.withdraw(offsets[i]!)
        }
        try {
          return await this.#send(leader, writer.bytes)
        } catch (error) {
          reason = (error as Error).message
          if (!(error instanceof NotDelivered)) break
        }
      }
      // Only a batch without probes can wait for its topics to open, because probes do not name
      // their topics.
      const mayAsk =
        leader?.isOpening === true && batch === this.#current && !batch.topics.includes(undefined)
      await this.#pause(leader, mayAsk ? OPEN_POLL_MS : RESEND_MS)
      if (mayAsk) await this.#waitUntilOpen(batch, leader)
    } while (clock.now() - sinceMs < quorumTimeoutMs)
    throw new Error(`not confirmed by shard ${this.shard}: ${reason}`)
  }

  /**
   * Waits until the leader has opened every topic of the current batch. Meanwhile, sends the
   * messages of the topics that are already open, which must not wait for a topic with a large
   * backlog.
   */
  async #waitUntilOpen(batch: Batch, leader: Leader): Promise<void> {
    const { clock, peers, quorumTimeoutMs } = this.#context
    while (clock.now() - batch.sinceMs < quorumTimeoutMs) {
      const latest = peers.leaderOf(this.shard)
      if (latest?.term !== leader.term || latest.isOpening !== true) return
      const open = await this.#askToOpen(leader, [...batch.topics, ...this.#waiting.topics])
      if (batch.topics.every((topic) => open.has(topic))) return
      const overtaking = this.#waiting.extract(open, batch)
      if (overtaking === undefined) {
        await this.#pause(leader, OPEN_POLL_MS)
        continue
      }
      await this.#complete(overtaking)
      for (const sender of overtaking.senders) sender.wake()
    }
  }

  /** Asks the leader to open these topics next. Returns those that are known to be open already. */
  async #askToOpen(
    { node }: Leader,
    topics: readonly (string | undefined)[],
  ): Promise<Set<string | undefined>> {
    const body = json.toBytes(
      TOPIC_NAMES,
      [...new Set(topics)].filter((one) => one !== undefined),
    )
    try {
      const response = await this.#context.requests.send(
        node.id,
        'open',
        this.shard,
        body,
        OPEN_RESPONSE_MS,
      )
      return new Set(json.parse(TOPIC_NAMES, response))
    } catch {
      return new Set()
    }
  }

  /**
   * Sends a batch to the leader. Stops waiting for the response once another node has taken over
   * from a leader that is silent or stalled.
   */
  #send({ node, term }: Leader, body: Buffer): Promise<Buffer> {
    const { peers, requests, quorumTimeoutMs } = this.#context
    return new Promise((resolve, reject) => {
      const timeoutMs = quorumTimeoutMs + RESPONSE_MARGIN_MS
      let isAwaited = true
      requests
        .send(node.id, 'publish', this.shard, body, timeoutMs, () => isAwaited)
        .then(resolve, reject)
      this.#onLeaderChange = (): void => {
        const isReplaced = (peers.leaderOf(this.shard)?.term ?? 0) > term
        if (!isReplaced || this.#mayRespond(node.id)) return
        isAwaited = false
        reject(new Error('its leader has changed'))
      }
    })
  }

  /**
   * Whether a former leader may still respond. After a handover, its response may be in flight. A
   * stalled leader has no response to give.
   */
  #mayRespond(formerId: string): boolean {
    const former = this.#context.peers.all.find(({ id }) => id === formerId)
    const led = former?.shards.find(({ shard }) => shard === this.shard)
    return former !== undefined && led?.isStalled !== true
  }

  #pause(tried: Leader | undefined, ms = RESEND_MS): Promise<void> {
    const { clock, peers } = this.#context
    return new Promise((resolve) => {
      const cancel = clock.after(ms, resolve)
      this.#onLeaderChange = (): void => {
        const leader = peers.leaderOf(this.shard)
        if (leader === undefined || !takesRequests(leader)) return
        if (
          tried?.term === leader.term &&
          takesRequests(tried) &&
          tried.isServing === leader.isServing
        )
          return
        cancel()
        resolve()
      }
    })
  }
}

/**
 * Turns a leader's refusal into this node's failure. Any problem but a full topic or maintenance,
 * such as the leader's disk, counts as a failure of replication on this node.
 */
function failureOf({ reason, isFull, isMaintenance = false }: Refusal): PublishFailure {
  if (isFull) return new TopicFull(reason)
  return new PublishFailure(isMaintenance ? 'maintenance' : 'replication', reason)
}

function report({ senders, numbers, probes }: Batch, response: Buffer): void {
  const end = senders.length * RESULT_BYTES
  if (response.length < end) throw new RangeError('invalid response')
  let failures: PublishFailure[] | undefined
  for (let i = 0; i < senders.length; i++) {
    const at = i * RESULT_BYTES
    const result = response.readDoubleBE(at)
    if (result < 0) {
      failures ??= json.parse(REFUSALS, response.toString('utf8', end)).map(failureOf)
      senders[i]!.failed(numbers[i]!, failures[-result - 1]!)
    } else if (probes?.handled.has(i) === true)
      senders[i]!.stored(numbers[i]!, ...probes.handled.get(i)!)
    else senders[i]!.stored(numbers[i]!, result, response.readUInt32BE(at + PREFIX_OFFSET))
  }
}
