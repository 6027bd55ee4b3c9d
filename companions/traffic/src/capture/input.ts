// The decompressed bytes of a file or a stream.

import { createReadStream, fstatSync } from 'node:fs'
import { type FileHandle, open, stat } from 'node:fs/promises'
import type { Readable } from 'node:stream'

import { currentIo } from '@tsq/daemon/command'

import type { CaptureReader } from './capture-reader.ts'
import { decompressorFor, SIGNATURE_BYTES } from './decompress.ts'

const PEEK_BYTES = 64 << 10
const READ_BYTES = 4 << 20
/** The most that `peek` buffers. */
const MAX_PEEKED_BYTES = 32 << 20

/** Opens lazily, so that thousands of files need only a few descriptors. Read errors do not name the path. */
export class Input {
  /** `-` is standard input. */
  readonly path: string
  /** Whether it is a pipe: it can be read only once, and may be quiet for a long time. */
  readonly isStream: boolean
  #stream: Readable | undefined
  #pieces: AsyncIterator<Buffer> | undefined
  /** Peeked but not yet consumed. */
  #peeked: Buffer[] = []
  /** What ended the peeking. It is thrown after the peeked pieces. */
  #failure: Error | undefined
  #isCompressed = false
  /** A plain file is read directly into the reader's buffer. */
  #file: FileHandle | undefined
  #isClosed = false

  private constructor(path: string, isStream: boolean, stream?: Readable) {
    this.path = path
    this.isStream = isStream
    this.#stream = stream
  }

  /** @throws {Error} if a file does not exist */
  static async openAll(paths: readonly string[]): Promise<Input[]> {
    if (paths.indexOf('-') !== paths.lastIndexOf('-')) throw new Error('- can be given only once')
    const inputs: Input[] = []
    for (const path of paths) inputs.push(await Input.#open(path))
    return inputs
  }

  static async #open(path: string): Promise<Input> {
    if (path === '-') {
      const io = currentIo()
      return new Input(path, io !== process || !fstatSync(0).isFile(), io.stdin)
    }
    const stats = await stat(path).catch((cause: NodeJS.ErrnoException) => {
      const reason = cause.code === 'ENOENT' ? 'no such file' : cause.message
      throw new Error(`${path}: ${reason}`, { cause })
    })
    if (stats.isDirectory()) throw new Error(`${path}: is a directory`)
    return new Input(path, !stats.isFile())
  }

  static of(name: string, stream: Readable): Input {
    return new Input(name, true, stream)
  }

  get canReopen(): boolean {
    return !this.isStream && this.path !== '-'
  }

  /** Passes pieces from the start to `isEnough` until it returns true, without consuming them. */
  async peek(isEnough: (piece: Buffer) => boolean): Promise<void> {
    try {
      for (let index = 0, bytes = 0; bytes < MAX_PEEKED_BYTES; index++) {
        const piece = this.#peeked[index] ?? (await this.#next(PEEK_BYTES))
        if (piece === undefined) return
        this.#peeked[index] = piece
        bytes += piece.length
        if (isEnough(piece)) return
      }
    } catch (error) {
      this.#failure = error as Error
      if (this.#peeked.length === 0) throw error
    } finally {
      if (this.canReopen) this.#rewind()
    }
  }

  /** At least that many of its first bytes, unless it is shorter. */
  async start(bytes: number): Promise<Buffer> {
    let start = Buffer.alloc(0)
    await this.peek((piece) => (start = Buffer.concat([start, piece])).length >= bytes)
    return start
  }

  /** Passes the next piece to the reader. Returns false at the end. Call `peek` first. */
  async readInto(reader: CaptureReader): Promise<boolean> {
    if (this.#isCompressed || !this.canReopen) {
      const piece = this.#peeked.shift() ?? (await this.#next(PEEK_BYTES))
      if (piece !== undefined) reader.write(piece)
      return piece !== undefined
    }
    if (this.#isClosed) return false
    this.#file ??= await open(this.path)
    const space = reader.space()
    const { bytesRead } = await this.#file.read(space, 0, space.length)
    if (bytesRead > 0) reader.filled(bytesRead)
    return bytesRead > 0
  }

  async *pieces(): AsyncGenerator<Buffer> {
    for (;;) {
      const piece = this.#peeked.shift() ?? (await this.#next(READ_BYTES))
      if (piece === undefined) return
      yield piece
    }
  }

  /** Makes a pending read, and every later one, return the end. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#rewind()
    await this.#file?.close()
  }

  #rewind(): void {
    this.#stream?.destroy()
    this.#pieces?.return?.().catch(() => {})
    this.#stream = undefined
    this.#pieces = undefined
    this.#peeked = []
    this.#failure = undefined
  }

  async #next(highWaterMark: number): Promise<Buffer | undefined> {
    if (this.#isClosed) return undefined
    if (this.#failure !== undefined) throw this.#failure
    this.#stream ??= createReadStream(this.path, { highWaterMark })
    this.#pieces ??= this.#decompress(this.#stream)
    try {
      const result = await this.#pieces.next()
      return result.done === true ? undefined : result.value
    } catch (error) {
      if (this.#isClosed) return undefined
      throw error
    }
  }

  async *#decompress(stream: Readable): AsyncGenerator<Buffer> {
    const rest = stream[Symbol.asyncIterator]() as AsyncIterableIterator<Buffer>
    let start: Buffer = Buffer.alloc(0)
    while (start.length < SIGNATURE_BYTES) {
      const result = await rest.next()
      if (result.done === true) break
      start = start.length === 0 ? result.value : Buffer.concat([start, result.value])
    }
    async function* all(): AsyncGenerator<Buffer> {
      if (start.length > 0) yield start
      yield* rest
    }
    const decompress = decompressorFor(start)
    this.#isCompressed = decompress !== undefined
    yield* decompress?.(all()) ?? all()
  }
}
