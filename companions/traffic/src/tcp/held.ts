// Buffers out-of-order segments. These are rare, so allocation is fine here.

/** The memory overhead of a segment. */
const PART_BYTES = 200

export interface HeldPart {
  readonly from: number
  readonly to: number
  /** Undefined for bytes that the capture cut off. */
  readonly bytes: Uint8Array | undefined
  readonly at: number
  /** The position in the other direction that its sender had acknowledged. Those bytes are delivered first. */
  readonly after: number
}

/** The total for all connections. */
export interface HeldMemory {
  bytes: number
}

/** Parts of one direction, in order and without overlap. Positions count bytes from the start of the direction. */
export class HeldParts {
  readonly #parts: HeldPart[] = []
  readonly #memory: HeldMemory
  bytes = 0

  constructor(memory: HeldMemory) {
    this.#memory = memory
  }

  get first(): HeldPart | undefined {
    return this.#parts[0]
  }

  /** Where it overlaps held bytes, the earlier bytes are kept. */
  add(part: HeldPart): void {
    const parts = this.#parts
    let index = parts.length
    while (index > 0 && parts[index - 1]!.to > part.from) index--
    let from = part.from
    for (; from < part.to; index++) {
      const next = parts[index]
      const to = Math.min(part.to, next?.from ?? Infinity)
      if (from < to) {
        const piece = slice(part, from, to)
        parts.splice(index, 0, piece)
        this.#count(piece, 1)
        index++
      }
      if (next === undefined) break
      from = Math.max(from, next.to)
    }
  }

  removeFirst(): void {
    const first = this.#parts.shift()
    if (first !== undefined) this.#count(first, -1)
  }

  clear(): void {
    this.#memory.bytes -= this.bytes
    this.bytes = 0
    this.#parts.length = 0
  }

  #count({ bytes }: HeldPart, sign: 1 | -1): void {
    const cost = sign * (PART_BYTES + (bytes?.length ?? 0))
    this.bytes += cost
    this.#memory.bytes += cost
  }
}

function slice(part: HeldPart, from: number, to: number): HeldPart {
  if (from === part.from && to === part.to) return part
  return { ...part, from, to, bytes: part.bytes?.slice(from - part.from, to - part.from) }
}
