// Hot: writes a pool's messages as numbered batches, which name one id for all of
// their messages. A message that is sent again carries its own id instead (`own-ids.ts`).
// See docs/dev/delivery.md#numbered-batches.

import { randomBytes } from 'node:crypto'

import { batchIdOf, MAX_NUMBERED_MESSAGES, NUMBERED_HEADER_BYTES, withHeaders } from '@tsq/protocol'

import type { CommandBuffer } from '../transport/command-buffer.ts'
import { EMPTY_HEADERS_BYTES, hasRoomIn, headersBytesOf, OWN_ID_BYTES } from './own-ids.ts'
import { lengthOf, type Publish } from './publish.ts'

/** A batch's id is a random token, followed by a counter that starts at a random value. */
const TOKEN_BYTES = 6
const COUNTER_BYTES = 3
const COUNTER_LIMIT = 2 ** (8 * COUNTER_BYTES)
const NOTHING = Buffer.alloc(0)

/** The numbered batches of one connection. */
export class NumberedBatches {
  readonly #commandBuffer: CommandBuffer
  readonly #maxMessageBytes: number
  readonly #maxBodyBytes: number
  #token = ''
  #counter = COUNTER_LIMIT
  /** The latest delay of a single message, and the headers that state it. */
  #delayMs: number | undefined
  #delayHeaders: Buffer = NOTHING

  constructor(commandBuffer: CommandBuffer) {
    this.#commandBuffer = commandBuffer
    const { maxMessageBytes = Infinity, maxBodyBytes = Infinity } = commandBuffer.limits ?? {}
    this.#maxMessageBytes = maxMessageBytes - NUMBERED_HEADER_BYTES
    this.#maxBodyBytes = maxBodyBytes
  }

  /**
   * Writes publishes to one topic as one command. Returns false if they must go another way: one has
   * its ids already, or the command could not be sent again with an id in each message.
   */
  write(publishes: readonly Publish[]): boolean {
    if (!publishes.every(({ mayBeNumbered }) => mayBeNumbered)) return false
    const first = publishes[0]!
    const bodies =
      first.bodies instanceof Uint8Array
        ? publishes.map((one) => this.#messageOf(one))
        : first.bodies
    if (first.hasHeaders && !takesId(bodies[0]!)) return false
    const bodyBytes = bodies === first.bodies ? first.bodyBytes : lengthOf(bodies)
    const maxBytes = this.#maxMessageBytes
    if (bodyBytes > maxBytes && bodies.some(({ length }) => length > maxBytes)) return false
    if (bodies.length > MAX_NUMBERED_MESSAGES) return false
    if (4 + (4 + OWN_ID_BYTES) * bodies.length + bodyBytes > this.#maxBodyBytes) return false
    const id = this.#nextId()
    for (const [index, publish] of publishes.entries()) publish.number(id, index)
    const verb = isExtended(first) ? 'MPUB_EXT' : 'MPUB'
    const head = Buffer.from(`${verb} ${first.topic} ${id}\n`, 'latin1')
    this.#commandBuffer.withBodies(head, bodies, bodyBytes)
    return true
  }

  /** Adds a single message to the last command, which has `members`. Returns false if there is no room, or that has been sent. */
  add(members: Publish[], publish: Publish): boolean {
    const first = members[0]!
    const body = publish.bodies as Uint8Array
    if (isExtended(first) !== isExtended(publish)) return false
    if (publish.hasHeaders && !takesId(body)) return false
    const headers = publish.delayMs === undefined ? undefined : this.#headersFor(publish.delayMs)
    const bytes = (headers?.length ?? 0) + body.length
    if (members.length === MAX_NUMBERED_MESSAGES || bytes > this.#maxMessageBytes) return false
    if (!this.#commandBuffer.addBody(headers, body, this.#maxBodyBytes)) return false
    publish.number(first.batchId!, members.length)
    members.push(publish)
    return true
  }

  /** A DPUB's message states its delay in a header. */
  #messageOf({ bodies, delayMs }: Publish): Uint8Array {
    const body = bodies as Uint8Array
    return delayMs === undefined ? body : Buffer.concat([this.#headersFor(delayMs), body])
  }

  #headersFor(delayMs: number): Buffer {
    if (delayMs !== this.#delayMs)
      this.#delayHeaders = withHeaders(Buffer.from(`{"##defer":"${delayMs}"}`, 'latin1'), NOTHING)
    this.#delayMs = delayMs
    return this.#delayHeaders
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

function isExtended({ hasHeaders, delayMs }: Publish): boolean {
  return hasHeaders || delayMs !== undefined
}

function takesId(message: Uint8Array): boolean {
  return headersBytesOf(message) > EMPTY_HEADERS_BYTES && hasRoomIn(message, NUMBERED_HEADER_BYTES)
}
