// Hot: a bit changes for every message of a channel that schedules by key.

import { PageMap } from './page-map.ts'

export const PAGE_SPAN = 4_096
export const PAGE_WORDS = PAGE_SPAN / 32

interface Page {
  /** A multiple of {@link PAGE_SPAN}. */
  first: number
  count: number
  readonly words: Int32Array
}

/** A set of sequence numbers, as a bitmap. Only the pages with a member exist. */
export class SequenceSet {
  count = 0
  /** Ascending. */
  #pages: Page[] = []
  /** Created with the first member, since most sets stay empty. */
  #map: PageMap<Page> | undefined
  /** An empty page, so that a set that keeps becoming empty does not allocate. */
  #spare: Page | undefined

  has(sequence: number): boolean {
    const page = this.#pageOf(sequence)
    if (page === undefined) return false
    const bit = sequence & (PAGE_SPAN - 1)
    return (page.words[bit >> 5]! & (1 << bit)) !== 0
  }

  /** Returns false if it was a member already. */
  add(sequence: number): boolean {
    const page = this.#pageOf(sequence) ?? this.#addPage(sequence)
    const bit = sequence & (PAGE_SPAN - 1)
    const word = page.words[bit >> 5]!
    if ((word & (1 << bit)) !== 0) return false
    page.words[bit >> 5] = word | (1 << bit)
    page.count += 1
    this.count += 1
    return true
  }

  /** @param to exclusive, as in all ranges here. */
  addRange(from: number, to: number): void {
    for (let at = from; at < to;) {
      const page = this.#pageOf(at) ?? this.#addPage(at)
      const bit = at - page.first
      const length = Math.min(to - at, 32 - (bit & 31))
      const added = ((-1 >>> (32 - length)) << bit) & ~page.words[bit >> 5]!
      page.words[bit >> 5]! |= added
      page.count += countBits(added)
      this.count += countBits(added)
      at += length
    }
  }

  /** Returns whether it was a member. */
  delete(sequence: number): boolean {
    const page = this.#pageOf(sequence)
    const bit = sequence & (PAGE_SPAN - 1)
    if (page === undefined || (page.words[bit >> 5]! & (1 << bit)) === 0) return false
    page.words[bit >> 5]! &= ~(1 << bit)
    page.count -= 1
    this.count -= 1
    if (page.count === 0) this.#removePage(page)
    return true
  }

  /** The first member at or after `from`, or Infinity. */
  next(from = 0): number {
    if (this.count === 0) return Infinity
    const page = this.#pageOf(from)
    const bit = page === undefined ? PAGE_SPAN : nextBit(page.words, from - page.first, 0)
    if (bit < PAGE_SPAN) return page!.first + bit
    const later = this.#pages[this.#countUpTo(from)]
    return later === undefined ? Infinity : later.first + nextBit(later.words, 0, 0)
  }

  countIn(from: number, to: number): number {
    let count = 0
    for (let i = Math.max(this.#countUpTo(from) - 1, 0); i < this.#pages.length; i++) {
      const page = this.#pages[i]!
      if (page.first >= to || from >= to) break
      count += countBelow(page, to - page.first) - countBelow(page, from - page.first)
    }
    return count
  }

  /** The runs of consecutive members, ascending. A run ends with its page. The set must not change meanwhile. */
  *ranges(): Iterable<[from: number, to: number]> {
    for (const { first, words } of this.#pages) {
      for (let from = nextBit(words, 0, 0); from < PAGE_SPAN;) {
        const to = nextBit(words, from, -1)
        yield [first + from, first + to]
        from = nextBit(words, to, 0)
      }
    }
  }

  /** A copy of the members from `from` to `to`. */
  slice(from = 0, to = Infinity): SequenceSet {
    const copy = new SequenceSet()
    const pages = this.#pages.filter(({ first }) => first + PAGE_SPAN > from && first < to)
    if (pages.length === 0) return copy
    // One allocation for all pages takes a third of the time.
    const all = new Int32Array(pages.length * PAGE_WORDS)
    copy.#map = new PageMap(PAGE_SPAN)
    for (const [i, { first, count, words }] of pages.entries()) {
      const page = { first, count, words: all.subarray(i * PAGE_WORDS, (i + 1) * PAGE_WORDS) }
      page.words.set(words)
      copy.#pages.push(page)
      copy.#map.add(first, page)
      copy.count += count
    }
    for (let at = pages[0]!.first; at < from; at++) copy.delete(at)
    for (let at = pages.at(-1)!.first + PAGE_SPAN - 1; at >= to; at--) copy.delete(at)
    return copy
  }

  clear(): void {
    this.count = 0
    this.#pages = []
    this.#map = undefined
  }

  #pageOf(sequence: number): Page | undefined {
    return this.#map?.get(sequence)
  }

  #addPage(sequence: number): Page {
    const page = this.#spare ?? { first: 0, count: 0, words: new Int32Array(PAGE_WORDS) }
    this.#spare = undefined
    page.first = pageStartOf(sequence)
    this.#pages.splice(this.#countUpTo(sequence), 0, page)
    this.#map ??= new PageMap(PAGE_SPAN)
    this.#map.add(page.first, page)
    return page
  }

  #removePage(page: Page): void {
    this.#pages.splice(this.#countUpTo(page.first) - 1, 1)
    this.#map!.delete(page.first)
    this.#spare = page
  }

  /** How many pages begin at or below `sequence`. */
  #countUpTo(sequence: number): number {
    let low = 0
    let high = this.#pages.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#pages[middle]!.first <= sequence) low = middle + 1
      else high = middle
    }
    return low
  }
}

export function pageStartOf(sequence: number): number {
  return sequence - (sequence & (PAGE_SPAN - 1))
}

export function countBits(word: number): number {
  const pairs = word - ((word >>> 1) & 0x55555555)
  const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333)
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24
}

/** The first set bit from `from` on, or {@link PAGE_SPAN}. @param flip -1 to find the first clear bit instead. */
function nextBit(words: Int32Array, from: number, flip: 0 | -1): number {
  let mask = -1 << from
  for (let i = from >> 5; i < PAGE_WORDS; i++) {
    const word = (words[i]! ^ flip) & mask
    if (word !== 0) return i * 32 + 31 - Math.clz32(word & -word)
    mask = -1
  }
  return PAGE_SPAN
}

function countBelow({ count, words }: Page, bit: number): number {
  if (bit <= 0) return 0
  if (bit >= PAGE_SPAN) return count
  let below = countBits(words[bit >> 5]! & ~(-1 << bit))
  for (let i = 0; i < bit >> 5; i++) below += countBits(words[i]!)
  return below
}
