// Finds texts whose parts come in any order, such as a Content-Security-Policy that is written from a hash table.

import { createHash } from 'node:crypto'

import { RecentMap } from '../../fields/recent-map.ts'
import type { Difference } from '../compare/difference.ts'
import { isGenerated, TOKEN } from './kinds.ts'

const TABLE_BYTES = 1 << 20
const MAX_CHARS = 64 << 10
/** From lines to words. Quotes enclose a value in a difference. */
const SEPARATORS = [/\n/, /[;,&|"\n]/, /[;,&|"\s]/]

export class Shuffles {
  readonly #seen = new RecentMap<true>(TABLE_BYTES)

  /** Takes a difference between the two baselines. Only the largest parts that explain it may move. */
  learn(one: Difference): void {
    const [key] = keysOf(one, isGenerated)
    if (key !== undefined) this.#seen.set(key, true)
  }

  /**
   * Returns undefined unless the target has only reordered the text. The baselines can agree on an order by chance, so the
   * returned function tells whether they have reordered the same text in any response so far.
   */
  testFor(one: Difference, inOtherRun: (text: string) => boolean): (() => boolean) | undefined {
    const keys = keysOf(one, (word) => isGenerated(word) && !inOtherRun(word))
    if (keys.length === 0) return undefined
    return () => keys.some((key) => this.#seen.get(key) !== undefined)
  }
}

/** One key for each way of splitting that gives both texts the same parts, apart from their random tokens. */
function keysOf({ group, evidence }: Difference, isRandom: (word: string) => boolean): string[] {
  const { tolerance, recorded, replayed } = evidence!
  if (tolerance !== 'words' || Math.max(recorded.length, replayed.length) > MAX_CHARS) return []
  const [one, other] = [without(recorded, isRandom), without(replayed, isRandom)]
  if (one === other || one.length !== other.length) return []
  return SEPARATORS.filter((by) => sorted(one, by) === sorted(other, by)).map((by) =>
    createHash('sha256')
      .update(`${group} ${sorted(without(one, isGenerated), by)}`)
      .digest('base64'),
  )
}

function without(text: string, isRandom: (word: string) => boolean): string {
  return text.replace(TOKEN, (word) => (isRandom(word) ? '#' : word))
}

function sorted(text: string, separator: RegExp): string {
  return text
    .split(separator)
    .map((part) => part.trim())
    .toSorted()
    .join('\n')
}
