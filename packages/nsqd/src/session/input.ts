// Hot: every command line is split here.

import { type ErrorCode, MAX_COMMAND_LINE_BYTES, ProtocolError, readUint32 } from '@tsq/protocol'

import type { PublishCommand } from './commands/publishing.ts'

/** The command is incomplete. That is not an error. */
export const NEED_MORE = -1
/** The line is too long, or the peer stopped in the middle of it: the connection closes without a response. */
export const CLOSE = -2
/** The command has to wait for an auth server or the cluster, and runs again afterwards. */
export const WAIT = -3
/** The command starts TLS or compression, so the bytes after it are not commands. */
export const UPGRADE = -4
/** Part of the command is done. The command continues in the connection's next share of a turn. */
export const PART = -5

const LF = 10
const CR = 13
const SP = 32
const ZERO = 48
const MAX_TOKENS = 8
/** The size of the int32 before each body and before each message of a batch. */
export const SIZE_BYTES = 4

/** The commands that have a body. */
type BodyCommand = PublishCommand | 'IDENTIFY' | 'AUTH' | 'RENEW' | 'FIN_EXT' | 'PROGRESS'

/**
 * The current command: a view of the bytes read so far. One object serves all commands of a connection.
 *
 * command => NAME[SP param]*LF[ size(int32) body ]
 */
export class Input {
  bytes: Buffer = Buffer.alloc(0)
  /** Where the bytes read so far end. */
  end = 0
  /** Whether the peer will send no more. */
  isEnded = false
  /** Where the command begins. */
  start = 0
  /** The offset after the line's LF, where the next command or this command's body size begins. */
  next = 0
  /** How many parameters follow the name. */
  params = 0
  /** The least number of bytes that the incomplete command is known to need; 0 if unknown. */
  needed = 0
  readonly #from = new Int32Array(MAX_TOKENS)
  readonly #to = new Int32Array(MAX_TOKENS)

  /** Splits the line at `start` into tokens. Returns NEED_MORE or CLOSE if the line is incomplete. */
  readLine(start: number): number {
    const { bytes } = this
    const limit = Math.min(this.end, start + MAX_COMMAND_LINE_BYTES)
    this.start = start
    this.needed = 0
    let at = start
    let token = 0
    this.#from[0] = start
    for (; at < limit; at++) {
      const byte = bytes[at]!
      // Test for ordinary characters first, so that nearly every byte costs only one comparison.
      if (byte > SP) continue
      if (byte === LF) break
      if (byte !== SP) continue
      if (token < MAX_TOKENS - 1) {
        this.#to[token] = at
        this.#from[token + 1] = at + 1
      }
      token += 1
    }
    if (at === limit)
      return this.isEnded || at - start >= MAX_COMMAND_LINE_BYTES ? CLOSE : NEED_MORE
    const lineEnd = at > start && bytes[at - 1] === CR ? at - 1 : at
    if (token < MAX_TOKENS) this.#to[token] = Math.max(lineEnd, this.#from[token]!)
    this.params = token
    this.next = at + 1
    return this.next
  }

  /** Where a token begins; 0 is the command's name. */
  from(token: number): number {
    return this.#from[token]!
  }

  to(token: number): number {
    return this.#to[token]!
  }

  /** The bytes of a token. They are a view of the read buffer, valid only during this command. */
  token(token: number): Buffer {
    return this.bytes.subarray(this.#from[token], this.#to[token])
  }

  text(token: number): string {
    return this.bytes.toString('latin1', this.#from[token], this.#to[token])
  }

  /**
   * The value of a parameter; undefined if it does not consist of digits. An empty one is 0, as in NSQ's nsqd. Numbers above 2^53 stay
   * large instead of wrapping around.
   */
  number(token: number): number | undefined {
    let value = 0
    for (let at = this.#from[token]!; at < this.#to[token]!; at++) {
      const digit = this.bytes[at]! - ZERO
      if (digit < 0 || digit > 9) return undefined
      value = value * 10 + digit
    }
    return Math.min(value, Number.MAX_SAFE_INTEGER)
  }

  /** A parameter that {@link number} accepts, without leading zeros, as NSQ's nsqd prints it. */
  digits(token: number): string {
    return this.text(token).replace(/^0*(?=.)/, '')
  }

  /** Where the body begins, after its size. */
  get bodyStart(): number {
    return this.next + SIZE_BYTES
  }

  /**
   * Where the body ends; NEED_MORE if it is incomplete.
   *
   * @throws {ProtocolError} if the size is invalid, or the peer stopped too early.
   */
  readBody(command: BodyCommand, maxBytes: number): number {
    const size = this.readBodySize(command, maxBytes)
    if (size === NEED_MORE) return NEED_MORE
    if (this.has(this.bodyStart, size)) return this.bodyStart + size
    if (this.isEnded) refuseTornBody(command, '')
    return NEED_MORE
  }

  /**
   * The declared size of the body, or NEED_MORE if the size field is incomplete. Throws like {@link
   * readBody}.
   */
  readBodySize(command: BodyCommand, maxBytes: number): number {
    if (!this.has(this.next, SIZE_BYTES)) {
      if (this.isEnded) refuseTornBody(command, ' size')
      return NEED_MORE
    }
    const size = readUint32(this.bytes, this.next) | 0
    if (size <= 0 || size > maxBytes) refuseBodySize(command, size, maxBytes)
    return size
  }

  /** Whether `bytes` bytes from `at` have been read. If not, records how many are needed. */
  has(at: number, bytes: number): boolean {
    if (at + bytes <= this.end) return true
    this.needed = Math.max(this.needed, at + bytes - this.start)
    return false
  }
}

function refuseTornBody(command: BodyCommand, part: '' | ' size'): never {
  const { code, body } = wordsFor(command)
  throw new ProtocolError(code, `${command} failed to read ${body}${part}`)
}

function refuseBodySize(command: BodyCommand, size: number, maxBytes: number): never {
  const { code, body, whole } = wordsFor(command)
  const text =
    size > maxBytes ? `${whole} too big ${size} > ${maxBytes}` : `invalid ${body} size ${size}`
  throw new ProtocolError(code, `${command} ${text}`)
}

/** NSQ's nsqd words errors differently if the body is a single message. */
function wordsFor(command: BodyCommand): { code: ErrorCode; body: string; whole: string } {
  return command === 'PUB' || command === 'DPUB' || command === 'PUB_EXT'
    ? { code: 'E_BAD_MESSAGE', body: 'message body', whole: 'message' }
    : { code: 'E_BAD_BODY', body: 'body', whole: 'body' }
}
