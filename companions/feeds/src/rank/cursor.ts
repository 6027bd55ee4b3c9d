/** The start of a page of a ranked feed, as encoded in the previous page's `next`. */
export interface PageCursor {
  /** The time that the scores are for, in milliseconds. */
  readonly rankedAt: number
  readonly seed: number
  readonly offset: number
  /** Identifies the cached scores of the previous page. It may have expired. */
  readonly session?: string
  /** The last activity shown. */
  readonly last?: { readonly score: number; readonly id: string }
}

/** rankedAt_seed_offset_score_id_session */
const CURSOR =
  /^(\d{1,16})_(\d{1,10})_(\d{1,4})_(-?[\d.]+(?:e[+-]?\d+)?|-?Infinity|NaN)_([\da-f-]{36})_([\w-]+)$/

export function formatCursor({
  rankedAt,
  seed,
  offset,
  last,
  session,
}: Required<PageCursor>): string {
  return [rankedAt, seed, offset, last.score, last.id, session].join('_')
}

/** Undefined if the text is invalid. */
export function parseCursor(text: string): PageCursor | undefined {
  const match = CURSOR.exec(text)
  if (match === null) return undefined
  const [, rankedAt, seed, offset, score, id = '', session = ''] = match
  return {
    rankedAt: Number(rankedAt),
    seed: Number(seed),
    offset: Number(offset),
    last: { score: Number(score), id },
    session,
  }
}
