// Remembers the names that the recorded server generated during the recording. If no server finds one, the replay has failed
// to follow it, and the snapshot is not to blame. It reads whole texts, so that it does not share the gaps of correlation.

import type { Message } from '../../fields/editor.ts'
import { isDistinctive, isIdLike } from '../../fields/names.ts'
import { RecentMap } from '../../fields/recent-map.ts'
import { decodedBody } from '../../http/content.ts'
import { headerOf, type HttpRequest, pathOf } from '../../http/exchange.ts'
import { areCounterparts, wordsIn } from '../correlate/generated-names.ts'

const TABLE_BYTES = 8 << 20
const MAX_SEARCHED_BYTES = 64 << 10

export class Creations {
  readonly #words = new RecentMap<true>(TABLE_BYTES)

  /**
   * Takes the responses to one write. A word that the baseline only lacks may be a row that is newer than the snapshot, so
   * the baseline must have generated one like it.
   */
  learn(recorded: Message, baseline: Message, secondBaseline: Message | undefined): void {
    const [words, own] = [wordsOf(recorded), wordsOf(baseline)]
    const others = secondBaseline && wordsOf(secondBaseline)
    const generated = [...own].filter((word) => !words.has(word) && others?.has(word) !== true)
    const byLength = new Map(generated.map((word) => [word.length, word]))
    for (const word of words) {
      const like = byLength.get(word.length)
      if (!own.has(word) && like !== undefined && areCounterparts(word, like))
        this.#words.set(word, true)
    }
  }

  /** @param sent the recorded request as the baseline got it */
  isAskedFor(recorded: HttpRequest, sent: HttpRequest): boolean {
    const isCreated = (word: string): boolean => this.#words.get(word) !== undefined
    if ([...wordsOf(sent)].some(isCreated)) return true
    // All such names were followed. The request may still name an older row too, as when it adds a product to a new cart.
    const lastId = pathOf(recorded).split('/').findLast(isIdLike)
    if (recorded.body.length > 0 || lastId === undefined) return false
    return wordsIn(lastId).filter(isDistinctive).some(isCreated)
  }
}

function wordsOf(message: Message & { readonly target?: string }): Set<string> {
  const url = message.target ?? headerOf(message.headers, 'location') ?? ''
  const body = decodedBody(message)?.toString('latin1', 0, MAX_SEARCHED_BYTES) ?? ''
  return new Set(wordsIn(`${url} ${body}`))
}
