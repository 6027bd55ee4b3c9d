// Hot: every publish names its topic, so names are interned instead of decoded each time.

const MAX_NAMES = 100_000
const MAX_SHOWN_BYTES = 64
const FIRST_SLOTS = 64
/** Stands for every name beyond the limit. */
const TOO_MANY = '?'

/** An open-addressing hash table of the names seen so far, keyed by their bytes. */
export class Names {
  /** Indexes into `#texts`, plus one; 0 marks a free slot. */
  #slots = new Int32Array(FIRST_SLOTS)
  readonly #texts: string[] = []

  /** @param source borrowed for the call. Names are cut at 64 bytes, the maximum for a valid one. */
  find(source: Uint8Array, start: number, end: number): string {
    const stop = Math.min(end, start + MAX_SHOWN_BYTES)
    const mask = this.#slots.length - 1
    let slot = hashOf(source, start, stop) & mask
    for (;;) {
      const position = this.#slots[slot]!
      if (position === 0) return this.#add(source, start, stop, slot)
      const text = this.#texts[position - 1]!
      if (isSame(text, source, start, stop)) return text
      slot = (slot + 1) & mask
    }
  }

  #add(source: Uint8Array, start: number, end: number, slot: number): string {
    if (this.#texts.length === MAX_NAMES) return TOO_MANY
    const text = Buffer.from(source.buffer, source.byteOffset + start, end - start).toString(
      'latin1',
    )
    this.#texts.push(text)
    this.#slots[slot] = this.#texts.length
    if (this.#texts.length * 2 > this.#slots.length) this.#grow()
    return text
  }

  #grow(): void {
    const slots = new Int32Array(this.#slots.length * 4)
    const mask = slots.length - 1
    for (const [index, text] of this.#texts.entries()) {
      const bytes = Buffer.from(text, 'latin1')
      let slot = hashOf(bytes, 0, bytes.length) & mask
      while (slots[slot] !== 0) slot = (slot + 1) & mask
      slots[slot] = index + 1
    }
    this.#slots = slots
  }
}

function hashOf(source: Uint8Array, start: number, end: number): number {
  let hash = 0x811c_9dc5
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ source[i]!, 0x0100_0193)
  return hash ^ (hash >>> 15)
}

function isSame(text: string, source: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false
  for (let i = start; i < end; i++) if (text.charCodeAt(i - start) !== source[i]) return false
  return true
}
