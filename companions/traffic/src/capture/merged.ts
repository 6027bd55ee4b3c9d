// Reads any number of captures as one, with their packets in order of time.

import { CaptureError } from './capture-error.ts'
import { CaptureReader } from './capture-reader.ts'
import type { Input } from './input.ts'
import { PacketQueue } from './packet-queue.ts'
import type { PacketSink } from './packets.ts'

export interface Part {
  readonly input: Input
  /** The time of its first packet; infinite if it has none. */
  readonly firstAt: number
  /** How far its clock was ahead, in microseconds. */
  readonly ahead: number
}

export interface MergeOptions {
  readonly sink: PacketSink
  /** The next packets come from this part. */
  readonly onPart: (index: number) => void
  /** The rest of a part cannot be read. */
  readonly onDamage: (part: Part, reason: string) => void
  /** A part ends inside a packet, as when its writer was killed. */
  readonly onCutOff: (part: Part) => void
  /** Called after each piece. Returns a promise when the consumer needs time. */
  readonly afterPiece: () => Promise<void> | undefined
  readonly signal: AbortSignal
}

/**
 * Returns the time of a capture's first packet, which is infinite if there is none.
 *
 * @throws {Error} if not even its header can be read
 */
export async function firstTimeIn(input: Input): Promise<number> {
  let first = Number.POSITIVE_INFINITY
  const reader = new CaptureReader({
    packet: (_buffer, _from, _to, _missing, at) => void (first = Math.min(first, at)),
    dropped: () => {},
  })
  let failure: unknown
  await input.peek((piece) => {
    try {
      reader.write(piece)
    } catch (error) {
      failure = error
    }
    return failure !== undefined || first !== Number.POSITIVE_INFINITY
  })
  if (first !== Number.POSITIVE_INFINITY) return first
  if (failure !== undefined) throw failure as Error
  reader.end()
  return first
}

/** Opens each capture only when its first packet is due, so that many consecutive ones take no more memory than one. */
export async function readMerged(parts: readonly Part[], options: MergeOptions): Promise<void> {
  const { sink, signal } = options
  if (parts.length === 1 && parts[0]!.ahead === 0) {
    const reader = new CaptureReader(sink)
    while (!signal.aborted && (await readPiece(parts[0]!, reader, options))) {
      await options.afterPiece()
    }
    return
  }
  const startOf = ({ firstAt, ahead }: Part): number => firstAt - ahead
  const waiting = parts.toSorted((a, b) => startOf(a) - startOf(b) || 0)
  let open: Source[] = []
  while (!signal.aborted) {
    open.sort((a, b) => a.nextAt - b.nextAt || a.index - b.index)
    const [first, second] = open
    const [next] = waiting
    if (next !== undefined && (first === undefined || startOf(next) <= first.nextAt)) {
      const source = new Source(parts.indexOf(next), waiting.shift()!, options)
      if (await source.fill()) open.push(source)
    } else if (first === undefined) return
    else {
      options.onPart(first.index)
      first.release(Math.min(second?.nextAt ?? Infinity, next ? startOf(next) : Infinity))
      if (!first.isEmpty) continue
      await options.afterPiece()
      if (!(await first.fill())) open = open.slice(1)
    }
  }
}

/** Returns false, and closes the input, at its end or at damage. */
async function readPiece(
  part: Part,
  reader: CaptureReader,
  { onDamage, onCutOff, signal }: MergeOptions,
): Promise<boolean> {
  try {
    if (await part.input.readInto(reader)) return true
    if (!signal.aborted && reader.end() > 0) onCutOff(part)
  } catch (error) {
    if (!isInputError(error)) throw error
    if (!signal.aborted) onDamage(part, error.message)
  }
  await part.input.close()
  return false
}

/** Packets are decoded during a read, and a fault there must not pass for a damaged file. */
function isInputError(error: unknown): error is Error {
  if (error instanceof CaptureError) return true
  return error instanceof Error && 'syscall' in error && error.syscall !== 'write'
}

/** One capture, with one piece of it in memory. */
class Source {
  readonly index: number
  readonly #part: Part
  readonly #options: MergeOptions
  readonly #queue: PacketQueue
  readonly #reader: CaptureReader
  #hasMore = true

  constructor(index: number, part: Part, options: MergeOptions) {
    this.index = index
    this.#part = part
    this.#options = options
    this.#queue = new PacketQueue(options.sink)
    this.#reader = new CaptureReader(this.#queue)
  }

  get nextAt(): number {
    return this.#queue.nextAt - this.#part.ahead
  }

  get isEmpty(): boolean {
    return this.#queue.isEmpty
  }

  /** Passes on its packets up to that time, and at least one. */
  release(until: number): void {
    const { ahead } = this.#part
    this.#queue.release(Math.max(until + ahead, this.#queue.nextAt), -ahead)
  }

  /** Reads until there are packets. Returns false if none are left. */
  async fill(): Promise<boolean> {
    while (this.#hasMore && this.isEmpty) {
      this.#hasMore = await readPiece(this.#part, this.#reader, this.#options)
    }
    return !this.isEmpty
  }
}
