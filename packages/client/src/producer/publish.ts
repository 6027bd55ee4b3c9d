// Hot: one object per publish, from the call to its response.

import { ArgumentError, NotSupportedError } from '../errors.ts'
import type { CommandBuffer } from '../transport/command-buffer.ts'
import { headOf } from './heads.ts'
import { assignIds, idBytesFor, IdSeries } from './own-ids.ts'

/** A link to a node, as a publish refers to it. */
export interface Destination {
  readonly state: 'idle' | 'connecting' | 'connected' | 'waiting' | 'closed'
  readonly isDown: boolean
  readonly pipeline: object | undefined
}

/** A failed attempt that a pool retried. */
export interface Failure {
  readonly address: string
  readonly error: Error
}

/** A PUB, MPUB or DPUB, or one of their forms with headers. */
export class Publish {
  readonly topic: string
  /** The command line, its LF included. */
  readonly head: Buffer
  /** One body, or those of an MPUB. Borrowed from the caller. */
  readonly bodies: Uint8Array | readonly Uint8Array[]
  readonly messages: number
  readonly bodyBytes: number
  /** Whether it may be combined with others into an MPUB. */
  isBatchable = false
  hasHeaders = false
  /** This publish without its headers, if it may be sent to an nsqd that does not support them. */
  fallback: Publish | undefined = undefined
  /**
   * This publish without its trace context, for an nsqd whose size limits leave no room for that.
   */
  declare untraced?: Publish
  /** The key, or else the id: what a pool routes by. */
  key: string | undefined = undefined
  /** Whether {@link key} is the caller's key, and not the id. */
  hasKey = false
  /** Whether its messages have no id, and get one because a pool may send them again. */
  needsIds = false
  /** Whether it is one message that needs no response of its own, and has no key. */
  isJoinable = false
  /** Whether it may share a numbered batch with the publishes before it. */
  mayJoin = false
  /** Set once it has been written in a numbered batch: the id of that. */
  batchId: string | undefined = undefined
  /** Set once it has been written with an id in each message. */
  series: IdSeries | undefined = undefined
  /** The number of its first message in that batch or series. */
  firstNumber = 0
  /** The delay of a DPUB. */
  declare delayMs?: number
  /** Set if it was written without those ids, because they did not fit nsqd's limits. */
  declare lacksRoomForIds?: true
  /** The node that may have stored it, and alone would recognize it. */
  declare resendTo?: Destination
  /** Set while a pool sends it to another node than that of its key. */
  declare divertedTo?: Destination | undefined

  /** Its position in call order. */
  sequence = 0
  /** How long it has waited for a connection. */
  waitedMs = 0
  failures: Failure[] | undefined = undefined
  /** The id that nsqd assigned, if a receipt was requested. */
  messageId: string | undefined = undefined

  isSettled = false
  readonly promise: Promise<void>
  resolve!: () => void
  reject!: (error: Error) => void
  stopListening: (() => void) | undefined = undefined

  constructor(topic: string, head: Buffer, bodies: Uint8Array | readonly Uint8Array[]) {
    this.topic = topic
    this.head = head
    this.bodies = bodies
    this.messages = bodies instanceof Uint8Array ? 1 : bodies.length
    this.bodyBytes = lengthOf(bodies)
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
    })
  }

  /** Whether only an nsqd that supports headers can take it. */
  get needsHeaders(): boolean {
    return this.hasHeaders && this.fallback === undefined
  }

  /** Whether it has been given the library's ids, which it then keeps. */
  get hasOwnIds(): boolean {
    return this.batchId !== undefined || this.series !== undefined
  }

  /** Whether it still needs ids, and can get them from a numbered batch. */
  get mayBeNumbered(): boolean {
    return this.needsIds && !this.hasOwnIds
  }

  number(batchId: string, index: number): void {
    this.batchId = batchId
    this.firstNumber = index
  }

  /** The size of its MPUB, as nsqd's --max-body-size counts it. */
  get batchBytes(): number {
    return 4 + 4 * this.messages + this.bodyBytes
  }

  /** Returns an error if it cannot be written to this connection. */
  problemAt(commandBuffer: CommandBuffer, address: string): Error | undefined {
    if (this.needsHeaders && !commandBuffer.supportsHeaders) return new NotSupportedError(address)
    const { bodies, bodyBytes } = this.#formFor(commandBuffer)
    if (lengthOf(bodies) === bodyBytes) return undefined
    // Writing it would corrupt the commands after it.
    return new ArgumentError('ERR_BODY_TYPE', 'body was resized or transferred before it was sent')
  }

  write(commandBuffer: CommandBuffer): void {
    const { head, bodies, bodyBytes, hasHeaders } = this.#formFor(commandBuffer)
    const isSingle = bodies instanceof Uint8Array
    const idBytes = this.takeIds(commandBuffer)
    if (idBytes === 0) {
      if (isSingle) commandBuffer.withBody(head, bodies)
      else commandBuffer.withBodies(head, bodies, bodyBytes)
      return
    }
    const line = hasHeaders ? head : headOf(isSingle ? 'PUB_EXT' : 'MPUB_EXT', this.topic)
    if (isSingle) commandBuffer.bytes(line)
    else commandBuffer.beginBatch(line, bodies.length, bodyBytes + idBytes)
    this.writeWithIds(commandBuffer)
  }

  /**
   * Gives it the library's ids, unless it has them already. Returns how many bytes they add to its
   * messages, or 0 if it goes to this connection without them.
   */
  takeIds(commandBuffer: CommandBuffer): number {
    if (!this.needsIds || !commandBuffer.supportsHeaders) return 0
    const form = this.#formFor(commandBuffer)
    const idBytes = idBytesFor(form)
    if (idBytes === Infinity || !fits(form, commandBuffer, idBytes)) {
      this.lacksRoomForIds = true
      return 0
    }
    if (this.batchId !== undefined) this.series ??= IdSeries.ofBatch(this.batchId)
    else if (this.series === undefined) assignIds(this)
    return idBytes * this.messages
  }

  /** Writes its messages, each with its size and its id. {@link takeIds} must have given it those. */
  writeWithIds(commandBuffer: CommandBuffer): void {
    const form = this.#formFor(commandBuffer)
    const { bodies } = form
    const series = this.series!
    let number = this.firstNumber
    if (bodies instanceof Uint8Array) series.write(commandBuffer, form, bodies, number)
    else for (const body of bodies) series.write(commandBuffer, form, body, number++)
  }

  #formFor(commandBuffer: CommandBuffer): Publish {
    if (!commandBuffer.supportsHeaders) return this.fallback ?? this
    return this.untraced === undefined || fits(this, commandBuffer) ? this : this.untraced
  }
}

/** @param addedBytes what is added to each message. */
function fits(publish: Publish, { limits }: CommandBuffer, addedBytes = 0): boolean {
  if (limits === undefined) return true
  const { bodies, batchBytes, messages } = publish
  const maxBytes = limits.maxMessageBytes - addedBytes
  if (bodies instanceof Uint8Array) return bodies.length <= maxBytes
  if (batchBytes + addedBytes * messages > limits.maxBodyBytes) return false
  return bodies.every(({ length }) => length <= maxBytes)
}

export function lengthOf(bodies: Uint8Array | readonly Uint8Array[]): number {
  if (bodies instanceof Uint8Array) return bodies.length
  let bytes = 0
  for (const body of bodies) bytes += body.length
  return bytes
}
