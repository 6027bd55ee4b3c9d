// Decodes protocol V1, from nsqd to nsqlookupd. Its volume is low, so it is parsed as text.
//
// command => NAME[SP param]*LF[ size(int32) body ]
// response => size(int32) data

import type { LookupCommandName } from '../command-names.ts'
import type { Layer } from '../reader.ts'
import { type Identity, readNode } from '../identity.ts'

const SIZE_BYTES = 4
const MAX_HELD_BYTES = 1024 * 1024
const LF = 0x0a
const COMMAND = /^(?:(PING)|(REGISTER|UNREGISTER) ([^ \n]+) ?([^ \n]*)|(IDENTIFY)) *\r?\n/
const ERROR = /^(E_[A-Z_]+) ?(.*)$/s

/** Receives the commands and responses of a connection to nsqlookupd. */
export interface LookupListener {
  /** An nsqd sent IDENTIFY. */
  onNodeIdentify(identity: Identity, at: number): void
  onLookupCommand(command: LookupCommandName, topic: string, channel: string, at: number): void
  /** @param reason empty on success */
  onOtherResponse(reason: string, text: string, at: number): void
}

/** Whether the bytes begin with a V1 command. */
export function isLookupCommand(start: Buffer): boolean {
  return COMMAND.test(start.toString('latin1', 0, 1_024))
}

/** Whether the bytes are exactly one response from nsqlookupd. */
export function isLookupResponse(bytes: Buffer): boolean {
  return bytes.length > SIZE_BYTES && bytes.readUInt32BE(0) === bytes.length - SIZE_BYTES
}

/** Buffers one direction until a message is complete. After a hole it resumes at a read that begins with a valid one. */
class LookupSide implements Layer {
  readonly #begins: (bytes: Buffer) => boolean
  /** Returns the number of bytes consumed: 0 if more are needed, and -1 if they are invalid. */
  readonly #take: (held: Buffer, at: number) => number
  #held: Buffer = Buffer.alloc(0)
  #isLost = false
  skippedBytes = 0

  constructor(begins: (bytes: Buffer) => boolean, take: (held: Buffer, at: number) => number) {
    this.#begins = begins
    this.#take = take
  }

  get pendingBytes(): number {
    return this.#held.length
  }

  read(bytes: Buffer, at: number): void {
    if (this.#isLost && !this.#begins(bytes)) {
      this.skippedBytes += bytes.length
      return
    }
    this.#isLost = false
    this.#held = Buffer.concat([this.#held, bytes])
    while (this.#held.length > 0) {
      const used = this.#take(this.#held, at)
      if (used === -1 || (used === 0 && this.#held.length > MAX_HELD_BYTES)) this.skip()
      if (used <= 0) return
      this.#held = this.#held.subarray(used)
    }
  }

  skip(): void {
    this.skippedBytes += this.#held.length
    this.#held = Buffer.alloc(0)
    this.#isLost = true
  }
}

/** Returns the readers for both sides of a connection to nsqlookupd. */
export function lookupLayers(listener: LookupListener): {
  readonly requests: Layer
  readonly responses: Layer
} {
  const requests = new LookupSide(isLookupCommand, (held, at) => {
    const lineEnd = held.indexOf(LF) + 1
    if (lineEnd === 0) return 0
    const found = COMMAND.exec(held.toString('latin1', 0, lineEnd))
    if (found === null) return -1
    const [, ping, change, topic = '', channel = ''] = found
    if (ping !== undefined || change !== undefined) {
      listener.onLookupCommand((ping ?? change) as LookupCommandName, topic, channel, at)
      return lineEnd
    }
    const body = sizedAt(held, lineEnd)
    if (body === undefined) return 0
    listener.onNodeIdentify(readNode(body), at)
    return lineEnd + SIZE_BYTES + body.length
  })
  const responses = new LookupSide(isLookupResponse, (held, at) => {
    const response = sizedAt(held, 0)
    if (response === undefined) return 0
    const [, reason = '', text = ''] = ERROR.exec(response.toString('utf8')) ?? []
    listener.onOtherResponse(reason, text, at)
    return SIZE_BYTES + response.length
  })
  return { requests, responses }
}

/** Returns the size-prefixed data at that offset; undefined while it is incomplete. */
function sizedAt(bytes: Buffer, at: number): Buffer | undefined {
  const from = at + SIZE_BYTES
  if (from > bytes.length) return undefined
  const to = from + bytes.readUInt32BE(at)
  return to > bytes.length ? undefined : bytes.subarray(from, to)
}
