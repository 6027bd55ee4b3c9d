// Finds any of thousands of values in a text, in each of their usual spellings.

import { percentEncoded } from './field.ts'
import { RecentMap } from './recent-map.ts'
import { MASK } from './redaction.ts'

const REMEMBERED_BYTES = 4 << 20
const HASH_SLOTS = 1 << 18

/** Whether the occurrence between these offsets counts. */
type Accepts = (text: string, from: number, to: number) => boolean

export class ValueIndex {
  isEmpty = true
  readonly #prefixChars: number
  readonly #spellings = new RecentMap<true>(REMEMBERED_BYTES)
  /** The lengths of the spellings by prefix, longest first. */
  readonly #lengths = new RecentMap<number[]>(REMEMBERED_BYTES)
  /** Marks the hashes of those prefixes, so that most positions of a text need no lookup. */
  readonly #hashes = new Uint8Array(HASH_SLOTS)

  /** @param minChars the length of the shortest value that will be added; at least 4 */
  constructor(minChars: number) {
    this.#prefixChars = minChars
  }

  /** Whether it has dropped a value to stay within its memory limit. */
  get hasForgotten(): boolean {
    return this.#spellings.drops + this.#lengths.drops > 0
  }

  add(value: string): void {
    this.isEmpty = false
    for (const spelling of spellingsOf(value)) {
      const prefix = spelling.slice(0, this.#prefixChars)
      const lengths = this.#lengths.get(prefix) ?? []
      if (!lengths.includes(spelling.length))
        this.#lengths.set(
          prefix,
          [...lengths, spelling.length].toSorted((one, other) => other - one),
        )
      this.#spellings.set(spelling, true)
      this.#hashes[this.#hashAt(spelling, 0)] = 1
    }
  }

  has(value: string): boolean {
    return this.#spellings.get(value) === true
  }

  mask(text: string, accepts?: Accepts): string {
    if (this.isEmpty) return text
    let [result, copied] = ['', 0]
    for (let at = 0; at + this.#prefixChars <= text.length; at++) {
      if (this.#hashes[this.#hashAt(text, at)] === 0) continue
      for (const length of this.#lengths.get(text.slice(at, at + this.#prefixChars)) ?? []) {
        const end = at + length
        if (!this.has(text.slice(at, end)) || accepts?.(text, at, end) === false) continue
        result += text.slice(copied, at) + MASK
        copied = end
        at = copied - 1
        break
      }
    }
    return result + text.slice(copied)
  }

  #hashAt(text: string, at: number): number {
    const last = at + this.#prefixChars - 1
    const head = text.charCodeAt(at) * 29_791 + text.charCodeAt(at + 2) * 961
    return (head + text.charCodeAt(last - 2) * 31 + text.charCodeAt(last)) % HASH_SLOTS
  }
}

/** Whether an encoder may write it in another way. */
export function mayBeEscaped(value: string): boolean {
  return /[^\w.-]/.test(value)
}

/** As common encoders write it in JSON, URLs, headers and HTML. */
export function spellingsOf(value: string): Iterable<string> {
  if (!mayBeEscaped(value)) return [value]
  const json = JSON.stringify(value).slice(1, -1)
  const ascii = json.replace(/[^ -~]/g, unicodeEscape)
  const html = value.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
  return new Set([
    value,
    Buffer.from(value).toString('latin1'),
    json,
    json.replace(/[<>&]/g, unicodeEscape),
    ascii,
    ascii.replaceAll('/', '\\/'),
    percentEncoded(value),
    String(new URLSearchParams({ '': value })).slice(1),
    ...['"', '&quot;', '&#34;'].flatMap((double) =>
      ["'", '&#39;', '&#039;', '&#x27;', '&apos;'].map((single) =>
        html.replaceAll('"', double).replaceAll("'", single),
      ),
    ),
  ])
}

function unicodeEscape(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
}
