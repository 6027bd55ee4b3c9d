// What an nsqd says to nsqlookupd: protocol V1. There is little of it, so it is read as text.
//
// command => NAME[SP param]*LF[ size(int32) body ]
// answer => size(int32) data

import type { LookupCommandName } from '../command-names.ts'
import type { Layer } from '../direction.ts'
import { type Identity, readNode } from '../identity.ts'

const SIZE_BYTES = 4
const MAX_HELD_BYTES = 1024 * 1024
const LF = 0x0a
const COMMAND = /^(?:(PING)|(REGISTER|UNREGISTER) ([^ \n]+) ?([^ \n]*)|(IDENTIFY)) *\r?\n/
const ERROR = /^(E_[A-Z_]+) ?(.*)$/s

/** What a connection does with what is said there. */
export interface LookupListener {
  /** An nsqd says who it is. */
  introduces(identity: Identity, at: number): void
  asksLookupd(command: LookupCommandName, topic: string, channel: string, at: number): void
  /** @param reason empty where all is well */
  answeredPlainly(reason: string, text: string, at: number): void
}

/** Whether an nsqd that is registered already goes on so. */
export function isLookupCommand(start: Buffer): boolean {
  return COMMAND.test(start.toString('latin1', 0, 1_024))
}

/** Whether that is one whole answer of nsqlookupd. */
export function isLookupAnswer(bytes: Buffer): boolean {
  return bytes.length > SIZE_BYTES && bytes.readUInt32BE(0) === bytes.length - SIZE_BYTES
}

/** Puts the parts of one side together. Behind missing bytes it goes on with a read that begins as it should. */
class LookupSide implements Layer {
  readonly #begins: (bytes: Buffer) => boolean
  /** Returns how many bytes were used; 0 where more are needed, and -1 where it is something else. */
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

/** What reads both sides of a connection to nsqlookupd. */
export function lookupLayers(listener: LookupListener): {
  readonly requests: Layer
  readonly answers: Layer
} {
  const requests = new LookupSide(isLookupCommand, (held, at) => {
    const lineEnd = held.indexOf(LF) + 1
    if (lineEnd === 0) return 0
    const found = COMMAND.exec(held.toString('latin1', 0, lineEnd))
    if (found === null) return -1
    const [, ping, change, topic = '', channel = ''] = found
    if (ping !== undefined || change !== undefined) {
      listener.asksLookupd((ping ?? change) as LookupCommandName, topic, channel, at)
      return lineEnd
    }
    const body = sizedAt(held, lineEnd)
    if (body === undefined) return 0
    listener.introduces(readNode(body), at)
    return lineEnd + SIZE_BYTES + body.length
  })
  const answers = new LookupSide(isLookupAnswer, (held, at) => {
    const answer = sizedAt(held, 0)
    if (answer === undefined) return 0
    const [, reason = '', text = ''] = ERROR.exec(answer.toString('utf8')) ?? []
    listener.answeredPlainly(reason, text, at)
    return SIZE_BYTES + answer.length
  })
  return { requests, answers }
}

/** Returns undefined while it isn't whole. */
function sizedAt(bytes: Buffer, at: number): Buffer | undefined {
  const from = at + SIZE_BYTES
  if (from > bytes.length) return undefined
  const to = from + bytes.readUInt32BE(at)
  return to > bytes.length ? undefined : bytes.subarray(from, to)
}
