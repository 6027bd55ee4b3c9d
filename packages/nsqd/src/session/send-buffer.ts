// Hot: everything sent to a connection goes through here.

import type { Lender, Publisher, PublishFailure, TakenIds } from '@tsq/broker'
import {
  encodeError,
  encodeResponse,
  RESPONSE_OK,
  takenIdsText,
  withPartitionTag,
} from '@tsq/protocol'

import { failedPublish, type PublishCommand } from './commands/publishing.ts'
import type { Transport } from './transport.ts'

export const OK_FRAME = encodeResponse(RESPONSE_OK)
const MANY_OKS = 256
const OK_FRAMES = Buffer.concat(Array.from({ length: MANY_OKS }, () => OK_FRAME))

const NO_LENDERS: Lender[] = []

/**
 * If a write has more pieces than this, small pieces are concatenated, because the overhead per
 * piece then exceeds the cost of copying.
 */
const MANY_PIECES = 64
const SMALL_BYTES = 512

/**
 * A queued response: either a finished frame, or the OKs for publishes that their topic has not
 * acknowledged yet. A receipt is built only after the acknowledgement, since a partition's leader
 * chooses the message id.
 */
interface Reply {
  frame: Buffer | undefined
  receipt: (() => Buffer) | undefined
  /** Set for a single command that may have messages whose ids are taken. */
  taken: TakenIds | undefined
  topic: Publisher | undefined
  /** The publishes span the sequence numbers from `from` to `position`, exclusive. */
  from: number
  position: number
  count: number
  command: PublishCommand
}

export interface SendBufferEvents {
  /**
   * Called for the connection's first failed publish. No more commands may run, and the connection
   * must close after the last response.
   */
  onPublishFailed(): void
  /** The client is sent a topic's failure. Of several that are sent together, only each topic's last is reported. */
  onRefused(topic: Publisher, failure: PublishFailure): void
  /** One write has been handed to the operating system. Later writes may still be pending. */
  onFlushed(): void
}

/**
 * A connection's outgoing data. Responses keep the order of their commands. Everything from one
 * turn is sent in one gathered write. Responses go before messages, since many clients expect the
 * next frame to be their response.
 *
 * A publish can fail after later publishes were stored, for example when only the first had to wait
 * for NATS. The later publishes still get their `OK`, or the client would send them again. A client
 * matches responses to commands by position, so every error that precedes an `OK` must be sent too.
 * Errors after the last `OK` are left out, so that in the usual case the client sees one error and
 * a closed connection, as with NSQ.
 */
export class SendBuffer {
  sendsPartitionTags = false
  /**
   * A client that does not know `E_ID_TAKEN` takes every error for the end of the connection, and sends
   * its later publishes again. So for such a client, a taken id must end the connection.
   */
  closesAtTakenId = true
  readonly #transport: Transport
  readonly #events: SendBufferEvents
  /** Responses that are ready to send. */
  #responses: Uint8Array[] = []
  /** The message frames and heartbeats that are ready to send. */
  #frames: Uint8Array[] = []
  /** The size in bytes of the message frames and heartbeats that are ready to send. */
  frameBytes = 0
  /** Responses queued behind an unacknowledged publish: a ring of reused objects. */
  #replies: Reply[] = []
  #replyHead = 0
  #replyCount = 0
  /**
   * Whether the next publish can share the last queued reply. Publishes of one turn can share a
   * reply, since they are committed together.
   */
  #canMerge = false
  /** Defined after a failed publish: the later responses, which are sent only if an `OK` follows. */
  #withheld: Buffer[] | undefined
  /** The failures among those responses. */
  #withheldFailures: Map<Publisher, PublishFailure> | undefined
  /** The failure that pending publishes get, once {@link stopWaiting} has been called. */
  #abandonment: PublishFailure | undefined
  /** The last `OK` frame that was built with a partition tag, kept for reuse. */
  #tagged: { readonly tag: number; readonly frame: Buffer } | undefined
  #lenders: Lender[] = []
  /** For each unfinished write, oldest first: the owners of the buffers that it has borrowed. */
  readonly #lent: Lender[][] = []
  #lentHead = 0
  #lentEnd = 0
  readonly #written = (): void => this.#onWritten()

  constructor(transport: Transport, events: SendBufferEvents) {
    this.#transport = transport
    this.#events = events
  }

  /** Whether bytes are waiting because the peer does not read fast enough. */
  isPushedBack(): boolean {
    return this.#transport.pendingBytes > 0
  }

  get hasReplies(): boolean {
    return this.#replyCount > 0
  }

  isEmpty(): boolean {
    return this.#responses.length + this.#frames.length + this.#replyCount === 0
  }

  /** Queues a response after the earlier ones. */
  reply(frame: Buffer): void {
    if (this.#replyCount === 0) {
      this.#responses.push(frame)
      return
    }
    const reply = this.#pushReply()
    reply.frame = frame
    reply.topic = undefined
    this.#canMerge = false
  }

  /**
   * Sends `OK`, or the receipt, once `topic` has acknowledged what was just published, or an error
   * if that fails.
   */
  replyWhenAcked(
    topic: Publisher,
    command: PublishCommand,
    from: number,
    receipt?: () => Buffer,
    taken?: TakenIds,
  ): void {
    const position = topic.endSequence
    const isPlain = receipt === undefined && taken === undefined
    if (this.#canMerge && this.#replyCount > 0 && isPlain) {
      const last = this.#replies[(this.#replyHead + this.#replyCount - 1) % this.#replies.length]!
      if (last.topic === topic && last.command === command) {
        last.from = Math.min(last.from, from)
        last.position = position
        last.count += 1
        return
      }
    }
    const reply = this.#pushReply()
    reply.receipt = receipt
    reply.taken = taken
    reply.topic = topic
    reply.from = from
    reply.position = position
    reply.count = 1
    reply.command = command
    this.#canMerge = isPlain
  }

  /** Lets the publishes that are still pending fail, so that the acknowledged ones behind them get their `OK`. */
  stopWaiting(failure: PublishFailure): void {
    this.#abandonment = failure
    this.#withheld ??= []
  }

  /** Queues message frames or a heartbeat, which need not be ordered with responses. */
  push(bytes: Uint8Array, lender: Lender | undefined): void {
    this.#frames.push(bytes)
    this.frameBytes += bytes.length
    if (lender !== undefined) this.#lenders.push(lender)
  }

  /**
   * Writes everything that is ready. Returns the topic whose acknowledgement blocks the rest, if
   * any.
   */
  flush(): Publisher | undefined {
    this.#canMerge = false
    const blocking = this.#takeReplies()
    if (this.#responses.length + this.#frames.length > 0) this.#write()
    return blocking
  }

  #takeReplies(): Publisher | undefined {
    while (this.#replyCount > 0) {
      const reply = this.#replies[this.#replyHead]!
      const { topic } = reply
      if (topic === undefined) {
        const queue: Uint8Array[] = this.#withheld ?? this.#responses
        queue.push(reply.frame!)
      } else {
        const outcome = topic.intake.outcomeOf(reply.from, reply.position)
        if (outcome === 'acknowledged') this.#pushAcknowledged(reply, topic)
        else if (outcome !== 'pending') this.#pushFailed(reply, topic, outcome)
        else if (this.#abandonment !== undefined) this.#pushFailed(reply, topic, this.#abandonment)
        else return topic
      }
      reply.topic = undefined
      reply.frame = undefined
      reply.receipt = undefined
      reply.taken = undefined
      this.#replyHead = (this.#replyHead + 1) % this.#replies.length
      this.#replyCount -= 1
    }
    return undefined
  }

  #pushAcknowledged(reply: Reply, topic: Publisher): void {
    if (this.#withheld !== undefined) {
      for (const frame of this.#withheld) this.#responses.push(frame)
      this.#withheld = []
      this.#withheldFailures?.forEach((failure, failed) => this.#events.onRefused(failed, failure))
      this.#withheldFailures = undefined
    }
    const { command, receipt } = reply
    const indexes = reply.taken?.indexes()
    if (indexes !== undefined && indexes.length > 0) this.#pushTaken(command, indexes)
    else if (command !== 'PUB_EXT' || topic.hasTakenIds !== true)
      this.#pushStored(topic, receipt, reply.count)
    else {
      // Each of the forwarded messages is a command of its own.
      for (let number = reply.from; number < reply.position; number++) {
        if (topic.isTaken!(number)) this.#pushTaken(command, [0])
        else this.#pushStored(topic, receipt, 1)
      }
    }
  }

  #pushStored(topic: Publisher, receipt: Reply['receipt'], count: number): void {
    const tag = this.sendsPartitionTags ? topic.partitionTag : undefined
    if (tag !== undefined) this.#pushTagged(receipt, count, tag)
    else if (receipt === undefined) this.#pushOks(count)
    else this.#responses.push(receipt())
  }

  #pushTaken(command: PublishCommand, indexes: readonly number[]): void {
    this.#responses.push(encodeError(takenIdsText(command, indexes, this.closesAtTakenId)))
    if (this.closesAtTakenId) this.#events.onPublishFailed()
  }

  #pushFailed({ command, count }: Reply, topic: Publisher, failure: PublishFailure): void {
    const frame = encodeError(failedPublish(command, failure).message)
    const isFirst = this.#withheld === undefined
    this.#withheld ??= []
    for (let i = isFirst ? 1 : 0; i < count; i++) this.#withheld.push(frame)
    if (isFirst) {
      this.#responses.push(frame)
      this.#events.onRefused(topic, failure)
      this.#events.onPublishFailed()
    } else if (failure !== this.#abandonment) {
      this.#withheldFailures ??= new Map()
      this.#withheldFailures.set(topic, failure)
    }
  }

  #pushOks(count: number): void {
    let left = count
    while (left > 0) {
      const some = Math.min(left, MANY_OKS)
      this.#responses.push(some === 1 ? OK_FRAME : OK_FRAMES.subarray(0, some * OK_FRAME.length))
      left -= some
    }
  }

  #pushTagged(receipt: Reply['receipt'], count: number, tag: number): void {
    if (receipt !== undefined) {
      this.#responses.push(withPartitionTag(receipt(), tag))
      return
    }
    if (this.#tagged?.tag !== tag) this.#tagged = { tag, frame: withPartitionTag(OK_FRAME, tag) }
    const { frame } = this.#tagged
    this.#responses.push(count === 1 ? frame : Buffer.allocUnsafe(count * frame.length).fill(frame))
  }

  #write(): void {
    const all = this.#takePieces()
    const pieces = all.length > MANY_PIECES ? gather(all) : all
    const lenders = this.#lenders
    // Start a new list, or the buffers of later messages would be released when this write
    // finishes.
    if (lenders.length > 0) this.#lenders = []
    this.#lent[this.#lentEnd++] = lenders.length > 0 ? lenders : NO_LENDERS
    this.#transport.write(pieces, this.#written)
  }

  #takePieces(): Uint8Array[] {
    const responses = this.#responses
    const frames = this.#frames
    if (responses.length > 0) this.#responses = []
    if (frames.length > 0) this.#frames = []
    this.frameBytes = 0
    if (frames.length === 0) return responses
    return responses.length === 0 ? frames : responses.concat(frames)
  }

  #onWritten(): void {
    const lenders = this.#lent[this.#lentHead]!
    this.#lent[this.#lentHead] = NO_LENDERS
    this.#lentHead += 1
    if (this.#lentHead === this.#lentEnd) {
      this.#lentHead = 0
      this.#lentEnd = 0
    }
    for (const lender of lenders) lender.release()
    this.#events.onFlushed()
  }

  /** Discards unsent data and releases borrowed buffers, because the connection has closed. */
  close(): void {
    this.#takePieces()
    this.#replyCount = 0
    for (const lender of this.#lenders) lender.release()
    this.#lenders = []
  }

  #pushReply(): Reply {
    if (this.#replyCount === this.#replies.length) this.#growReplies()
    const at = (this.#replyHead + this.#replyCount) % this.#replies.length
    this.#replyCount += 1
    return this.#replies[at]!
  }

  #growReplies(): void {
    const old = this.#replies
    const grown: Reply[] = []
    for (let i = 0; i < this.#replyCount; i++) {
      grown.push(old[(this.#replyHead + i) % old.length]!)
    }
    const size = Math.max(4, old.length * 2)
    while (grown.length < size) {
      grown.push({
        frame: undefined,
        receipt: undefined,
        taken: undefined,
        topic: undefined,
        from: 0,
        position: 0,
        count: 0,
        command: 'PUB',
      })
    }
    this.#replies = grown
    this.#replyHead = 0
  }
}

/** Concatenates each run of adjacent small pieces into one buffer. */
function gather(pieces: readonly Uint8Array[]): Uint8Array[] {
  const gathered: Uint8Array[] = []
  let first = 0
  for (let i = 0; i <= pieces.length; i++) {
    if (i < pieces.length && pieces[i]!.length <= SMALL_BYTES) continue
    if (i > first)
      gathered.push(i - first === 1 ? pieces[first]! : Buffer.concat(pieces.slice(first, i)))
    if (i < pieces.length) gathered.push(pieces[i]!)
    first = i + 1
  }
  return gathered
}
