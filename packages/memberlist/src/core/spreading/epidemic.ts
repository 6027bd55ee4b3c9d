// Application broadcasts that reach every member. Go's memberlist does not relay user messages, so
// they reach only a few members. These carry an origin and a sequence number, and each member of
// this implementation relays them once. To Go members they are ordinary user messages.

import { MessageType } from '../../wire/constants.ts'
import type { BroadcastQueue } from './broadcast-queue.ts'

/** No msgpack, JSON or UTF-8 text starts with 0xc1. */
const MAGIC = Buffer.from([0xc1, 0x74, 0x73, 0x71, 0x01])
const ORIGIN_BYTES = 6
const HEADER_BYTES = MAGIC.length + ORIGIN_BYTES + 4 + 1
export const MAX_SUBJECT_BYTES = 255
/**
 * Messages that are this far behind their origin's newest sequence number are treated as
 * duplicates.
 */
const WINDOW = 1_024
const MAX_ORIGINS = 4_096
const MAX_SUBJECTS = 1_024

/** The deduplication state for one run of one node. */
class Origin {
  #newest = 0
  readonly #seen = new Uint8Array(WINDOW)
  /** The newest sequence number of each subject. */
  readonly #subjects = new Map<string, number>()

  /** Records a message, and returns whether it is neither a duplicate nor superseded. */
  isNew(sequence: number, subject: string): boolean {
    if (sequence + WINDOW <= this.#newest) return false
    if (sequence > this.#newest) {
      const first = Math.max(this.#newest + 1, sequence - WINDOW + 1)
      for (let i = first; i <= sequence; i++) this.#seen[i % WINDOW] = 0
      this.#newest = sequence
    }
    const isSeen = this.#seen[sequence % WINDOW] === 1
    this.#seen[sequence % WINDOW] = 1
    if (subject === '' || isSeen) return !isSeen
    if ((this.#subjects.get(subject) ?? 0) > sequence) return false
    this.#subjects.delete(subject)
    this.#subjects.set(subject, sequence)
    if (this.#subjects.size > MAX_SUBJECTS) deleteOldest(this.#subjects)
    return true
  }
}

function deleteOldest(map: Map<string, unknown>): void {
  const [oldest] = map.keys()
  if (oldest !== undefined) map.delete(oldest)
}

// broadcast => type(8)  magic(5)  origin(6)  sequence(uint32)  subject length(uint8)  subject
// sender(uint8, text)  bytes
export class Epidemic {
  readonly #queue: BroadcastQueue
  readonly #sender: Buffer
  readonly #self: Buffer
  readonly #origins = new Map<string, Origin>()
  #sequence = 0

  /** @param self 6 bytes that are unique to this run of this node */
  constructor(queue: BroadcastQueue, name: string, self: Buffer) {
    this.#queue = queue
    this.#sender = Buffer.from(name)
    this.#self = self
  }

  /** The bytes that a broadcast needs in addition to its payload and subject. */
  get overhead(): number {
    return 1 + HEADER_BYTES + 1 + this.#sender.length
  }

  static isBroadcast(bytes: Buffer): boolean {
    return bytes.length >= MAGIC.length && bytes.subarray(0, MAGIC.length).equals(MAGIC)
  }

  /**
   * @param subject at most 255 bytes, or '' for none. A newer message with the same subject
   *   replaces this one.
   */
  send(bytes: Uint8Array, subject: string): void {
    const header = Buffer.alloc(4 + 1)
    header.writeUInt32BE(++this.#sequence)
    header[4] = Buffer.byteLength(subject)
    const message = Buffer.concat([
      MAGIC,
      this.#self,
      header,
      Buffer.from(subject),
      Buffer.of(this.#sender.length),
      this.#sender,
      bytes,
    ])
    this.#enqueue(message, this.#self, subject)
  }

  /**
   * Parses a broadcast, and relays it if it is new.
   *
   * @param message without its type byte; `isBroadcast` must be true for it
   * @returns `undefined` if it is malformed, a duplicate or superseded
   */
  receive(message: Buffer): { readonly bytes: Buffer; readonly sender: string } | undefined {
    const originAt = MAGIC.length
    const subjectAt = HEADER_BYTES
    if (message.length <= subjectAt) return undefined
    const origin = message.subarray(originAt, originAt + ORIGIN_BYTES)
    const sequence = message.readUInt32BE(originAt + ORIGIN_BYTES)
    const senderAt = subjectAt + message[subjectAt - 1]!
    const bytesAt = senderAt + 1 + (message[senderAt] ?? 0)
    if (bytesAt > message.length || origin.equals(this.#self)) return undefined
    const subject = message.toString('utf8', subjectAt, senderAt)
    if (!this.#originOf(origin.toString('latin1')).isNew(sequence, subject)) return undefined
    this.#enqueue(message, origin, subject)
    return {
      bytes: message.subarray(bytesAt),
      sender: message.toString('utf8', senderAt + 1, bytesAt),
    }
  }

  #enqueue(message: Buffer, origin: Buffer, subject: string): void {
    const name = subject === '' ? undefined : `${origin.toString('latin1')}${subject}`
    this.#queue.add(Buffer.concat([Buffer.of(MessageType.user), message]), name)
  }

  #originOf(key: string): Origin {
    let origin = this.#origins.get(key)
    if (origin === undefined) {
      origin = new Origin()
      if (this.#origins.size === MAX_ORIGINS) deleteOldest(this.#origins)
      this.#origins.set(key, origin)
    }
    return origin
  }
}
