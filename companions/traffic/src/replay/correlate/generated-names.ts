// Follows a word that a write has generated inside a longer value, such as the stem of a file name, or whose look does not
// show that it is generated. The evidence is that the target has put another word in its place.

import type { Field } from '../../fields/field.ts'
import { isDistinctive } from '../../fields/names.ts'
import { detached, RecentMap } from '../../fields/recent-map.ts'
import type { Binding } from './binding.ts'
import { hasInnerFields } from './translation.ts'

const TABLE_BYTES = 8 << 20
const MAX_VALUE_CHARS = 512
const WORD = /[\w-]{8,}/g
const FILE_NAME = /\.[a-z][a-z\d]{1,4}\s*$/i
/** Two ordinary words rarely have the same length if they are this long. */
const MIN_PLAIN_CHARS = 12

/** The field of a response that has given a word. */
export interface Origin {
  readonly label: string
  /** Those of its whole value. */
  readonly bindings: readonly Binding[]
}

export function wordsIn(text: string): string[] {
  return text.match(WORD) ?? []
}

/** Whether two different words may come from one generator. */
export function areCounterparts(word: string, other: string): boolean {
  if (isDistinctive(word) && isDistinctive(other)) return true
  return word.length >= MIN_PLAIN_CHARS && word.length === other.length && /[a-z]{2}/i.test(word)
}

const restOf = (text: string): string => text.replace(WORD, '*').replace(/\d+/g, '0')

/** The pairs of generated words in which two values differ. Empty if they also differ outside their words. */
export function renamedWords(recorded: string, replayed: string): [string, string][] {
  if (Math.max(recorded.length, replayed.length) > MAX_VALUE_CHARS) return []
  const [words, others] = [wordsIn(recorded), wordsIn(replayed)]
  if (words.length !== others.length || restOf(recorded) !== restOf(replayed)) return []
  return words
    .map((word, i): [string, string] => [word, others[i]!])
    .filter(([word, other]) => word !== other)
    .filter(([word, other]) => FILE_NAME.test(recorded) || areCounterparts(word, other))
}

export class GeneratedNames {
  readonly #words = new RecentMap<Origin & { readonly replayed: string }>(TABLE_BYTES, () => 200)

  /** The first response that has a word decides. */
  add(recorded: string, replayed: string, { label, bindings }: Origin): void {
    if (this.#words.get(recorded) !== undefined) return
    this.#words.set(recorded, { label: detached(label), bindings, replayed: detached(replayed) })
  }

  /** Returns undefined if the field of a request stays as it is. @param labels gets those of the words that change it */
  translated(field: Field, labels: Set<string>): string | undefined {
    if (field.kind === 'header' || field.kind === 'cookie' || hasInnerFields(field))
      return undefined
    const value = field.value.replace(WORD, (word) => {
      const known = this.#words.get(word)
      if (known === undefined) return word
      labels.add(known.label)
      for (const binding of known.bindings) binding.isUsed = true
      return known.replayed
    })
    return value === field.value ? undefined : value
  }
}
