// Hot: the response to every recorded publish is looked up here.

import type { RecordedOutcome } from '../../record/format/recorded.ts'

/** Sequence numbers per page. */
const PAGE_SIZE = 1_024

interface Page {
  readonly codes: (string | undefined)[]
  /** Codes that have not been taken yet. */
  left: number
}

/** nsqd's responses to the publishes that have not been replayed yet, by sequence number. */
export class ResponseIndex {
  readonly #pages = new Map<number, Page>()

  add({ sequence, count, code }: RecordedOutcome): void {
    const end = sequence + count
    for (let next = sequence; next < end;) {
      const key = Math.floor(next / PAGE_SIZE)
      const page = this.#pages.get(key) ?? { codes: Array.from({ length: PAGE_SIZE }), left: 0 }
      this.#pages.set(key, page)
      const from = next - key * PAGE_SIZE
      const to = Math.min(PAGE_SIZE, end - key * PAGE_SIZE)
      page.codes.fill(code, from, to)
      page.left += to - from
      next += to - from
    }
  }

  /** Removes and returns the error code: empty for OK, and undefined if no response was recorded. */
  take(sequence: number): string | undefined {
    const key = Math.floor(sequence / PAGE_SIZE)
    const page = this.#pages.get(key)
    const code = page?.codes[sequence % PAGE_SIZE]
    if (page === undefined || code === undefined) return undefined
    page.codes[sequence % PAGE_SIZE] = undefined
    page.left -= 1
    if (page.left === 0) this.#pages.delete(key)
    return code
  }
}
