// Hot: a channel that schedules by key looks up several pages for every message.

const MIN_CAPACITY = 4
const FREE = -1
/** 2^32 divided by the golden ratio. Multiplying by it spreads consecutive numbers evenly. */
const GOLDEN = 0x9e3779b1 | 0

/**
 * Finds the page that covers a sequence number. Each page covers the same power of two of them.
 *
 * It is a hash table with linear probing that is at most half full. Unlike a lookup in a `Map`, one
 * here is inlined, and unlike a binary search it has no branch that the CPU cannot predict.
 */
export class PageMap<Page> {
  readonly #spanBits: number
  /** The first sequence number of the page in each slot, or `FREE`. */
  #firsts: number[] = []
  #pages: (Page | undefined)[] = []
  /** By how much a 32-bit hash is shifted to give a slot. */
  #shift = 0
  #count = 0

  /** @param span how many sequence numbers a page covers. */
  constructor(span: number) {
    this.#spanBits = Math.log2(span)
  }

  get(sequence: number): Page | undefined {
    return this.#count === 0 ? undefined : this.#pages[this.#slotFor(sequence)]
  }

  /** @param first the first sequence number of the page, which must be new. */
  add(first: number, page: Page): void {
    if ((this.#count + 1) * 2 > this.#firsts.length) {
      this.#resize(Math.max(this.#firsts.length * 2, MIN_CAPACITY))
    }
    this.#put(first, page)
    this.#count += 1
  }

  /** @param first the first sequence number of a page that was added. */
  delete(first: number): void {
    const firsts = this.#firsts
    const mask = firsts.length - 1
    let slot = this.#slotFor(first)
    this.#free(slot)
    this.#count -= 1
    // The pages that follow are placed again, so that no search ends at the freed slot.
    for (slot = (slot + 1) & mask; firsts[slot] !== FREE; slot = (slot + 1) & mask) {
      const moved = firsts[slot]!
      this.#put(moved, this.#free(slot))
    }
    if (firsts.length > 64 && this.#count * 16 < firsts.length) this.#resize(firsts.length / 4)
  }

  /** The slot that has the page of a sequence number, or would get it. */
  #slotFor(sequence: number): number {
    const firsts = this.#firsts
    const bits = this.#spanBits
    // The operators use the low 32 bits of a larger number, which is enough for both purposes.
    const first = sequence - (sequence & ((1 << bits) - 1))
    let slot = Math.imul(sequence >> bits, GOLDEN) >>> this.#shift
    while (firsts[slot] !== first && firsts[slot] !== FREE) slot = (slot + 1) & (firsts.length - 1)
    return slot
  }

  #put(first: number, page: Page): void {
    const slot = this.#slotFor(first)
    this.#firsts[slot] = first
    this.#pages[slot] = page
  }

  #free(slot: number): Page {
    const page = this.#pages[slot]!
    this.#firsts[slot] = FREE
    this.#pages[slot] = undefined
    return page
  }

  #resize(capacity: number): void {
    const firsts = this.#firsts
    const pages = this.#pages
    this.#firsts = Array.from({ length: capacity }, () => FREE)
    this.#pages = Array.from({ length: capacity }, () => undefined)
    this.#shift = Math.clz32(capacity) + 1
    for (const [slot, first] of firsts.entries()) if (first !== FREE) this.#put(first, pages[slot]!)
  }
}
