// Hot: one step for every message published in a batch.

import type { TakenIds } from '@tsq/broker'
import { ProtocolError, readUint32 } from '@tsq/protocol'

import { type Input, SIZE_BYTES } from './input.ts'

/** The smallest message of an MPUB body: its size and one byte. */
const MIN_MESSAGE_BYTES = SIZE_BYTES + 1

/** A larger batch is published over several turns, because a million messages at once would stall other clients. */
export const MAX_PUBLISHED_AT_ONCE = 10_000

/** Skips `count` messages from `offset` on and returns where the next one begins. Their sizes must have been checked. */
export function skipMessages(source: Buffer, offset: number, count: number): number {
  let at = offset
  for (let i = 0; i < count; i++) at += SIZE_BYTES + readUint32(source, at)
  return at
}

/** @throws {ProtocolError} `E_BAD_BODY` if a body of `maxBodySize` bytes cannot hold `count` messages. */
export function checkMpubCount(command: string, count: number, maxBodySize: number): void {
  if (count <= 0 || count > Math.floor((maxBodySize - SIZE_BYTES) / MIN_MESSAGE_BYTES)) {
    throw new ProtocolError('E_BAD_BODY', `${command} invalid message count ${count}`)
  }
}

/**
 * Checks the sizes in an MPUB body. If the body arrives in pieces, each check continues where the last one stopped.
 *
 * body => (size(int32) bytes)*
 */
export class MpubWalk {
  isInProgress = false
  /** Offset of the next message from the beginning of the command. */
  offset = 0
  /** How many messages have been published, and the offset of the next one to publish. */
  published = 0
  publishedOffset = 0
  /** Position of the batch's first message in its topic. */
  firstPosition = 0
  /** Offset of the next message whose headers have not been checked. */
  checkedOffset = 0
  /** Whether any of the checked headers asks for a delay. */
  hasDelays = false
  /** For messages with their own headers: which of them were refused for their ids. */
  taken: TakenIds | undefined
  #command = ''
  #index = 0
  #count = 0
  #maxBodySize = 0
  /** The largest offset at which the body may end. */
  #maxEnd = 0

  /** @param maxBodySize the limit for all messages together, including the count before them. */
  begin(command: string, offset: number, count: number, maxBodySize: number): void {
    this.isInProgress = true
    this.#command = command
    this.checkedOffset = offset
    this.hasDelays = false
    this.taken = undefined
    this.offset = offset
    this.published = 0
    this.publishedOffset = offset
    this.#maxBodySize = maxBodySize
    this.#maxEnd = offset - SIZE_BYTES + maxBodySize
    this.#index = 0
    this.#count = count
  }

  finish(): void {
    this.isInProgress = false
  }

  /**
   * Checks the messages that have arrived. Returns true once all have.
   *
   * @throws {ProtocolError} `E_BAD_MESSAGE` if a size is invalid or the peer stopped too early; `E_BAD_BODY` if the messages together
   * exceed the limit, whatever size was declared.
   */
  walk(input: Input, maxMsgSize: number): boolean {
    const { bytes, end } = input
    let at = input.start + this.offset
    let index = this.#index
    const count = this.#count
    const limit = input.start + this.#maxEnd
    while (index < count) {
      if (at + SIZE_BYTES > end) break
      const size = readUint32(bytes, at) | 0
      if (size <= 0) this.#fail(`invalid message(${index}) body size ${size}`)
      if (size > maxMsgSize) this.#fail(`message too big ${size} > ${maxMsgSize}`)
      const next = at + SIZE_BYTES + size
      if (next > limit) this.#refuseBody(next - limit)
      if (next > end) break
      at = next
      index += 1
    }
    this.offset = at - input.start
    this.#index = index
    if (index === count) return true
    if (!input.isEnded) {
      input.has(at, SIZE_BYTES)
      return false
    }
    const isSizeThere = at + SIZE_BYTES <= end
    return this.#fail(
      isSizeThere ? 'failed to read message body' : `failed to read message(${index}) body size`,
    )
  }

  #fail(text: string): never {
    this.isInProgress = false
    throw new ProtocolError('E_BAD_MESSAGE', `${this.#command} ${text}`)
  }

  #refuseBody(excess: number): never {
    this.isInProgress = false
    const max = this.#maxBodySize
    throw new ProtocolError('E_BAD_BODY', `${this.#command} body too big ${max + excess} > ${max}`)
  }
}
