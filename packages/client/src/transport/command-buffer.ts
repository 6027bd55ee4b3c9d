// Hot: every command to nsqd is written here. All commands of one turn of the event loop are sent
// in one write.

import { LEASE_BYTES, MESSAGE_ID_BYTES, TOKEN_BYTES } from '@tsq/protocol'
import type { Transport } from './transport.ts'

const CHUNK_BYTES = 65_536
/** Bodies of this size or more are not copied; for smaller ones copying is cheaper. */
const BORROW_BYTES = 16_384
/** More bytes than this are sent before the turn ends. */
const EARLY_FLUSH_BYTES = 262_144
const MAX_SPARE_CHUNKS = EARLY_FLUSH_BYTES / CHUNK_BYTES
const LF = 0x0a
export const FIN = Buffer.from('FIN ')
const FIN_WORD = FIN.readInt32LE()
export const LEASE_FIN_BYTES = FIN.length + LEASE_BYTES + 1

export class CommandBuffer {
  /** Whether the peer supports message headers. */
  supportsHeaders = false
  /** The largest message and batch that the peer accepts, if it has said so. */
  limits: { readonly maxMessageBytes: number; readonly maxBodyBytes: number } | undefined
  /**
   * Called before each write. If it returns false, the bytes stay buffered until the next
   * {@link flush}.
   */
  mayFlush: (() => boolean) | undefined
  #transport: Transport
  #chunk: Buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES)
  #view = viewOf(this.#chunk)
  /** The buffer of the last message id. Consecutive responses usually share it. */
  #idSource: Buffer | undefined
  /** A view of it, from its second id on. A view costs more than copying one id by bytes. */
  #idView: DataView | undefined
  /** The last token, likewise. */
  #token: Buffer | undefined
  #tokenView = this.#view
  /** Where the unsent bytes of the current chunk begin. */
  #start = 0
  #end = 0
  /** Where the size of the last MPUB is, and where that command ends; -1 once a part of it is sealed. */
  #batchAt = -1
  #batchEnd = -1
  #parts: Buffer[] = []
  #partBytes = 0
  /** The full chunks among the parts, and those that can be filled again. A new chunk costs garbage collection. */
  #full: Buffer[] = []
  readonly #spare: Buffer[] = []
  #isScheduled = false
  #isClosed = false
  readonly #onTurnEnd = (): void => {
    this.#isScheduled = false
    this.flush()
  }

  constructor(transport: Transport) {
    this.#transport = transport
  }

  get unsentBytes(): number {
    return this.#partBytes + this.#end - this.#start
  }

  /** Flushes, and sends everything after that through another layer. */
  use(transport: Transport): void {
    this.flush()
    this.#transport = transport
  }

  /** Drops what is buffered and everything written later. */
  close(): void {
    this.#isClosed = true
    this.#batchAt = -1
    this.#parts = []
    this.#full = []
    this.#start = this.#end = 0
  }

  /** Writes a whole command. Copied. */
  bytes(command: Uint8Array): void {
    if (command.length > CHUNK_BYTES) {
      this.#borrow(asBuffer(command))
      return
    }
    this.#reserve(command.length)
    this.#chunk.set(command, this.#end)
    this.#end += command.length
  }

  /**
   * Writes a PUB or DPUB: `head`, which is the encoded command line with its LF, then the size and
   * the body.
   *
   * @param body copied if it is small, otherwise borrowed until it is sent.
   */
  withBody(head: Uint8Array, body: Uint8Array): void {
    this.#reserve(head.length + 4)
    this.#chunk.set(head, this.#end)
    this.#end += head.length
    this.#int32(body.length)
    this.#body(body)
  }

  /**
   * MPUB: `head` as above, then size, count, and each body with its size. Bodies as in
   * {@link withBody}.
   */
  withBodies(head: Uint8Array, bodies: readonly Uint8Array[], bodyBytes: number): void {
    this.beginBatch(head, bodies.length, bodyBytes)
    for (const body of bodies) {
      this.#reserve(4)
      this.#int32(body.length)
      this.#body(body)
    }
    this.#batchEnd = this.#end
  }

  /** Writes an MPUB up to its first message. `count` bodies of `bodyBytes` in all must follow. */
  beginBatch(head: Uint8Array, count: number, bodyBytes: number): void {
    this.#reserve(head.length + 8)
    this.#chunk.set(head, this.#end)
    this.#end += head.length
    this.#batchAt = this.#end
    this.#batchEnd = -1
    this.#int32(4 + 4 * count + bodyBytes)
    this.#int32(count)
  }

  /**
   * Writes a size and a body, with `prefix` in place of the body's first `replaced` bytes.
   *
   * @param prefix copied. It has at least `replaced` bytes.
   * @param body as in {@link withBody}.
   */
  prefixedBody(prefix: Uint8Array, body: Uint8Array, replaced: number): void {
    const size = prefix.length + body.length - replaced
    const isCopied = body.length < BORROW_BYTES
    const copiedBytes = isCopied ? size : prefix.length
    this.#reserve(4 + copiedBytes)
    this.#int32(size)
    // The prefix overwrites the replaced bytes, which is cheaper than a view without them.
    if (isCopied) this.#chunk.set(body, this.#end + prefix.length - replaced)
    this.#chunk.set(prefix, this.#end)
    this.#end += copiedBytes
    if (!isCopied) this.#borrow(asBuffer(body).subarray(replaced))
  }

  /**
   * Copies one more body, after its headers if it has any, into the last command, if that is an MPUB that lies wholly in the unsent part of
   * the current chunk. Returns false if it is not, or the body fits neither there nor in `maxBodyBytes`.
   */
  addBody(headers: Uint8Array | undefined, body: Uint8Array, maxBodyBytes: number): boolean {
    const at = this.#batchAt
    const bytes = (headers?.length ?? 0) + body.length
    const end = this.#end + 4 + bytes
    const size = end - at - 4
    if (at === -1 || this.#end !== this.#batchEnd) return false
    if (end > CHUNK_BYTES || size > maxBodyBytes) return false
    this.#view.setInt32(at, size)
    this.#view.setInt32(at + 4, this.#view.getInt32(at + 4) + 1)
    this.#int32(bytes)
    if (headers !== undefined) this.#chunk.set(headers, this.#end)
    this.#chunk.set(body, end - body.length)
    this.#end = this.#batchEnd = end
    return true
  }

  /**
   * Writes a FIN or TOUCH. `verb` is the command name and a space.
   *
   * @param source holds the id's 16 bytes at `idStart`.
   * @param token follows the id of a leased message.
   */
  withMessageId(verb: Uint8Array, source: Buffer, idStart: number, token?: Buffer): void {
    this.#reserve(verb.length + LEASE_BYTES + 1)
    const chunk = this.#chunk
    let at = this.#end
    for (let i = 0; i < verb.length; i++) chunk[at++] = verb[i]!
    if (source !== this.#idSource) {
      this.#idSource = source
      this.#idView = undefined
      for (let i = 0; i < MESSAGE_ID_BYTES; i++) chunk[at + i] = source[idStart + i]!
    } else {
      // Four bytes at a time; a loop over bytes costs as much as the rest of a FIN (bench/client).
      const idView = (this.#idView ??= viewOf(source))
      for (let i = 0; i < MESSAGE_ID_BYTES; i += 4)
        this.#view.setInt32(at + i, idView.getInt32(idStart + i, true), true)
    }
    at += MESSAGE_ID_BYTES
    if (token !== undefined) {
      if (token !== this.#token) {
        this.#token = token
        this.#tokenView = viewOf(token)
      }
      for (let i = 0; i < TOKEN_BYTES; i += 4)
        this.#view.setInt32(at + i, this.#tokenView.getInt32(i, true), true)
      at += TOKEN_BYTES
    }
    chunk[at] = LF
    this.#end = at + 1
  }

  /**
   * Writes the FIN of a leased message, like {@link withMessageId}. Most have the buffer and the
   * token of the one before, and are then written without a loop.
   */
  finishLease(source: Buffer, idStart: number, token: Buffer): void {
    if (source !== this.#idSource || token !== this.#token) {
      this.withMessageId(FIN, source, idStart, token)
      return
    }
    this.#reserve(LEASE_FIN_BYTES)
    const view = this.#view
    const at = this.#end
    const idView = (this.#idView ??= viewOf(source))
    const tokenView = this.#tokenView
    view.setInt32(at, FIN_WORD, true)
    // A double keeps its bytes unless it is NaN, which eight hexadecimal digits never are.
    view.setFloat64(at + 4, idView.getFloat64(idStart, true), true)
    view.setFloat64(at + 12, idView.getFloat64(idStart + 8, true), true)
    view.setFloat64(at + 20, tokenView.getFloat64(0, true), true)
    view.setInt32(at + 28, tokenView.getInt32(8, true), true)
    view.setUint8(at + 32, LF)
    this.#end = at + LEASE_FIN_BYTES
  }

  flush(): void {
    if (this.#isClosed) return
    this.#seal()
    if (this.#parts.length === 0 || this.mayFlush?.() === false) return
    const parts = this.#parts
    this.#parts = []
    this.#partBytes = 0
    const isWritten = this.#transport.write(parts)
    if (isWritten) this.#start = this.#end = 0
    if (this.#full.length === 0) return
    if (isWritten) this.#spare.push(...this.#full.slice(0, MAX_SPARE_CHUNKS - this.#spare.length))
    this.#full = []
  }

  #body(body: Uint8Array): void {
    if (body.length >= BORROW_BYTES) {
      this.#borrow(asBuffer(body))
      return
    }
    this.#reserve(body.length)
    this.#chunk.set(body, this.#end)
    this.#end += body.length
  }

  #borrow(bytes: Buffer): void {
    this.#seal()
    this.#parts.push(bytes)
    this.#partBytes += bytes.length
    this.#schedule()
  }

  /** Makes room for `bytes`, at most a chunk, and schedules a flush at the end of the turn. */
  #reserve(bytes: number): void {
    if (this.#end + bytes > CHUNK_BYTES) {
      this.#seal()
      if (this.#partBytes > EARLY_FLUSH_BYTES) this.flush()
      if (this.#end + bytes > CHUNK_BYTES) {
        this.#full.push(this.#chunk)
        this.#chunk = this.#spare.pop() ?? Buffer.allocUnsafeSlow(CHUNK_BYTES)
        this.#view = viewOf(this.#chunk)
        this.#start = this.#end = 0
      }
    }
    this.#schedule()
  }

  #seal(): void {
    this.#batchAt = -1
    if (this.#end === this.#start) return
    this.#parts.push(this.#chunk.subarray(this.#start, this.#end))
    this.#partBytes += this.#end - this.#start
    this.#start = this.#end
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isClosed) return
    this.#isScheduled = true
    process.nextTick(this.#onTurnEnd)
  }

  #int32(value: number): void {
    const chunk = this.#chunk
    const at = this.#end
    chunk[at] = value >>> 24
    chunk[at + 1] = value >>> 16
    chunk[at + 2] = value >>> 8
    chunk[at + 3] = value
    this.#end = at + 4
  }
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
