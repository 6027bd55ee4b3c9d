/** Smaller pieces are not tracked. That bounds the list, however many short responses wait. */
const MIN_BYTES = 512

/** Remembers which pieces are at the end of a connection's output, so that memory shared between connections is counted once. */
export class UnsentSlices {
  /** Each with its end in the output. */
  #entries: { readonly piece: Uint8Array; readonly end: number }[] = []
  #end = 0
  #slices: readonly Uint8Array[] | undefined
  /** Where the unsent output began when `slices` was made; -1 if pieces were added since. */
  #start = -1

  /** Must be called for every write that is not sent at once. */
  add(pieces: readonly Uint8Array[]): void {
    for (const piece of pieces) {
      this.#end += piece.length
      if (piece.length < MIN_BYTES) continue
      this.#entries.push({ piece, end: this.#end })
      this.#start = -1
    }
  }

  /** The slices within the last `unsentBytes`, as the same array while they are the same. Forgets the earlier ones. */
  within(unsentBytes: number): readonly Uint8Array[] | undefined {
    if (this.#entries.length === 0) return undefined
    const start = this.#end - unsentBytes
    if (start === this.#start) return this.#slices
    this.#start = start
    this.#entries = this.#entries.filter(({ end }) => end > start)
    const slices = this.#entries.map(({ piece, end }) =>
      end - piece.length >= start ? piece : piece.subarray(start - end),
    )
    this.#slices = slices.length === 0 ? undefined : slices
    return this.#slices
  }
}
