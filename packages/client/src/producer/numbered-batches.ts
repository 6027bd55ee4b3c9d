// Hot: writes a pool's messages without headers as numbered batches, which name one id for all of
// their messages. A message that is sent again carries its own id instead (`own-ids.ts`).
// See docs/dev/delivery.md#numbered-batches.

import { randomBytes } from 'node:crypto'

import { batchIdOf, MAX_NUMBERED_MESSAGES, NUMBERED_HEADER_BYTES } from '@tsq/protocol'

import type { CommandBuffer } from '../transport/command-buffer.ts'
import { OWN_ID_BYTES } from './own-ids.ts'
import type { Publish } from './publish.ts'

/** A batch's id is a random token, followed by a counter that starts at a random value. */
const TOKEN_BYTES = 6
const COUNTER_BYTES = 3
const COUNTER_LIMIT = 2 ** (8 * COUNTER_BYTES)

/** The numbered batches of one connection. */
export class NumberedBatches {
  readonly #commandBuffer: CommandBuffer
  readonly #maxMessageBytes: number
  readonly #maxBodyBytes: number
  #token = ''
  #counter = COUNTER_LIMIT

  constructor(commandBuffer: CommandBuffer) {
    this.#commandBuffer = commandBuffer
    const { maxMessageBytes = Infinity, maxBodyBytes = Infinity } = commandBuffer.limits ?? {}
    this.#maxMessageBytes = maxMessageBytes - NUMBERED_HEADER_BYTES
    this.#maxBodyBytes = maxBodyBytes
  }

  /**
   * Writes publishes to one topic as one command. Returns false if they must go another way: one has
   * headers or has its ids already, or the command could not be sent again with an id in each message.
   */
  write(publishes: readonly Publish[]): boolean {
    if (!publishes.every(({ mayBeNumbered }) => mayBeNumbered)) return false
    const first = publishes[0]!
    const bodies =
      first.bodies instanceof Uint8Array
        ? publishes.map((one) => one.bodies as Uint8Array)
        : first.bodies
    let bodyBytes = 0
    for (const { length } of bodies) {
      if (length > this.#maxMessageBytes) return false
      bodyBytes += length
    }
    if (bodies.length > MAX_NUMBERED_MESSAGES) return false
    if (4 + (4 + OWN_ID_BYTES) * bodies.length + bodyBytes > this.#maxBodyBytes) return false
    const id = this.#nextId()
    for (const [index, publish] of publishes.entries()) publish.number(id, index)
    const head = Buffer.from(`MPUB ${first.topic} ${id}\n`, 'latin1')
    this.#commandBuffer.withBodies(head, bodies, bodyBytes)
    return true
  }

  /** Adds a single message to the last command, which has `members`. Returns false if there is no room, or that has been sent. */
  add(members: Publish[], publish: Publish): boolean {
    if (members.length === MAX_NUMBERED_MESSAGES || publish.bodyBytes > this.#maxMessageBytes)
      return false
    if (!this.#commandBuffer.addBody(publish.bodies as Uint8Array, this.#maxBodyBytes)) return false
    publish.number(members[0]!.batchId!, members.length)
    members.push(publish)
    return true
  }

  #nextId(): string {
    if (this.#counter === COUNTER_LIMIT) {
      const random = randomBytes(TOKEN_BYTES + COUNTER_BYTES)
      this.#token = random.toString('hex', 0, TOKEN_BYTES)
      this.#counter = random.readUIntBE(TOKEN_BYTES, COUNTER_BYTES)
    }
    return batchIdOf(this.#token + (this.#counter++).toString(16).padStart(2 * COUNTER_BYTES, '0'))
  }
}
