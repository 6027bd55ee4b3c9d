import type { Below } from './layers/layer.ts'

const STEP_BYTES = 32 * 1024

interface Write {
  /** What is left of it, last piece first. */
  readonly pieces: Uint8Array[]
  readonly written: () => void
  next: Write | undefined
}

/**
 * Passes writes on in steps, each after the previous one was sent. TLS and compression copy all that they are given, so a large
 * message for many consumers would otherwise be in memory once for each.
 */
export class SteppedWrites {
  /** Not passed on yet. */
  bytes = 0
  readonly #below: Pick<Below, 'write' | 'end'>
  #first: Write | undefined
  #last: Write | undefined
  #isSending = false
  #isEnding = false

  constructor(below: Pick<Below, 'write' | 'end'>) {
    this.#below = below
  }

  /** @param pieces borrowed until `written`. */
  write(pieces: readonly Uint8Array[], written: () => void): void {
    const write: Write = { pieces: pieces.toReversed(), written, next: undefined }
    if (this.#last === undefined) this.#first = write
    else this.#last.next = write
    this.#last = write
    for (const piece of pieces) this.bytes += piece.length
    this.#step()
  }

  /** Ends the connection after the waiting writes. */
  end(): void {
    if (this.#first === undefined) this.#below.end()
    else this.#isEnding = true
  }

  /** The connection is gone. Returns the borrowed pieces. */
  close(): void {
    let write = this.#first
    this.#first = this.#last = undefined
    this.bytes = 0
    for (; write !== undefined; write = write.next) write.written()
  }

  #step(): void {
    const write = this.#first
    if (write === undefined || this.#isSending) return
    const step = this.#take(write.pieces)
    const isLast = write.pieces.length === 0
    if (isLast) this.#first = write.next
    if (this.#first === undefined) this.#last = undefined
    const ends = this.#isEnding && this.#first === undefined
    this.#isSending = true
    this.#below.write(step, () => {
      this.#isSending = false
      if (isLast) write.written()
      this.#step()
    })
    if (ends) this.#below.end()
  }

  #take(pieces: Uint8Array[]): Uint8Array[] {
    const step: Uint8Array[] = []
    for (let room = STEP_BYTES; room > 0 && pieces.length > 0;) {
      const piece = pieces.pop()!
      const part = piece.subarray(0, room)
      if (part.length < piece.length) pieces.push(piece.subarray(room))
      step.push(part)
      room -= part.length
      this.bytes -= part.length
    }
    return step
  }
}
