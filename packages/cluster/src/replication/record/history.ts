// The terms that led to a stream's current one. Owner records carry them, so they outlast the records that compaction purges.

import * as json from '../../json-codec.ts'

const MAX_TERMS = 32

/** Consecutive terms, oldest first: the random id of each, and the last record that its successor found. */
export type History = readonly (readonly [writer: string, last: number])[]

export const HISTORY: json.Codec<History> = json.array(json.pair(json.string, json.number))

/** The end of the term that a claim follows. Its `writer` and `history` are absent if they are unknown. */
export interface TermEnd {
  readonly last: number
  readonly writer?: string | undefined
  readonly history?: History | undefined
}

/** The history of the next term. That of a stream's first term has one entry, for the empty stream. */
export function historyAfter({ last, writer, history = [] }: TermEnd): History {
  if (last === 0) return [['', 0]]
  return writer === undefined ? [] : [...history, [writer, last] as const].slice(-MAX_TERMS)
}
