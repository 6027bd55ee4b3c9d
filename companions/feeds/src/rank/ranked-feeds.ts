import { randomBytes, randomInt } from 'node:crypto'

import { LRUCache } from 'lru-cache'

import type { Marks } from '../aggregate/marks.ts'
import { FeedError, refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, StoreReads } from '../store/store.ts'
import type { PulledFeeds } from '../timelines/pulled.ts'
import type { RankedEntry } from './column-cache.ts'
import type { ScoreContext } from './language.ts'
import { compareScores } from './order.ts'
import { type PageCursor, parseCursor, formatCursor } from './cursor.ts'
import type { Ranking } from './ranking.ts'
import { Timelines } from './timelines.ts'
import { Scorer, type Window } from './window.ts'

export interface RankedFeedsOptions {
  readonly store: StoreReads
  readonly pulled: PulledFeeds
  /** By feed group, then by ranking name. */
  readonly rankings: ReadonlyMap<string, ReadonlyMap<string, Ranking>>
  readonly nowMs: () => number
  /** The time of evaluation is rounded up to a multiple of this; 0 for exact times. */
  readonly granularityMs: number
  /** How long a page's order is kept for the next page. */
  readonly sessionMs: number
  /** Beyond this number, the least recently used session is evicted. */
  readonly maxSessions: number
  /** Activities kept in memory, in all feeds together. */
  readonly maxActivities: number
}

export interface RankedQuery {
  readonly ranking: string
  readonly limit: number
  /** Used only without `after`. */
  readonly offset?: number
  /** The cursor from the previous page's `next`. */
  readonly after?: string
  /** What the score calls `external`. */
  readonly variables: Readonly<Record<string, unknown>>
}

export interface RankedPage {
  readonly ranking: Ranking
  readonly context: ScoreContext
  readonly marks: Marks
  /** The time that the scores are for, in milliseconds. */
  readonly rankedAt: number
  readonly results: readonly (RankedEntry & { readonly score: number })[]
  /** The cursor of the next page, if there is one. */
  readonly next: string | undefined
  /** The offset of the next page. */
  readonly end: number
}

interface RankedSession {
  readonly feed: FeedId
  readonly window: Window
  readonly endMs: number
}

const MAX_WARMED = 100

/** Reads feeds in the order of scores. */
export class RankedFeeds implements Observer {
  readonly #options: RankedFeedsOptions
  readonly #timelines: Timelines
  readonly #scorers = new Map<string, Scorer>()
  /** The orders that are being paged through. */
  readonly #sessions: LRUCache<string, RankedSession>
  readonly #sessionOf = new WeakMap<Window, string>()

  constructor(options: RankedFeedsOptions) {
    const { store, pulled, rankings, maxActivities } = options
    this.#options = options
    // Unlike `max`, `maxSize` does not preallocate.
    this.#sessions = new LRUCache({ maxSize: options.maxSessions, sizeCalculation: () => 1 })
    this.#timelines = new Timelines(store, pulled, maxActivities)
    for (const [slug, methods] of rankings) {
      for (const [name, ranking] of methods) {
        this.#scorers.set(`${slug} ${name}`, new Scorer(ranking, this.#timelines.columns))
      }
    }
  }

  /** Scores without a value so far, by the field that was missing. */
  get missing(): ReadonlyMap<string, number> {
    const sum = new Map<string, number>()
    for (const { missing } of this.#scorers.values()) {
      for (const [field, count] of missing) sum.set(field, (sum.get(field) ?? 0) + count)
    }
    return sum
  }

  /** Activities in memory, in all feeds together. */
  get activities(): number {
    return this.#timelines.size
  }

  changed(changes: readonly Change[]): void {
    this.#timelines.changed(changes)
  }

  forget(): void {
    this.#timelines.forget()
  }

  /** @throws {FeedError} for an unknown ranking or an invalid `after` */
  async read(feed: FeedId, query: RankedQuery): Promise<RankedPage> {
    const { ranking: name, after, offset = 0, limit, variables } = query
    const slug = feed.slice(0, feed.indexOf(':'))
    const scorer = this.#scorers.get(`${slug} ${name}`)
    if (scorer === undefined) {
      throw new FeedError(
        'MissingRankingException',
        `feed group ${slug} has no ranking named ${JSON.stringify(name)}`,
      )
    }
    const cursor = after === undefined ? this.#first(scorer.ranking, offset) : parseCursor(after)
    if (cursor === undefined) refuse('invalid after: use the next of a ranked page')
    const { rankedAt, seed } = cursor
    const context: ScoreContext = { now: rankedAt / 1_000, external: variables, seed }
    const resumed = this.#resume(feed, scorer.ranking, cursor)
    if (resumed !== undefined) {
      return { ...this.#page(feed, resumed, cursor, cursor.offset, limit), context }
    }
    const window = await this.#timelines.read(feed, (timeline) => scorer.window(timeline, context))
    return { ...this.#page(feed, window, cursor, startOf(window, cursor), limit), context }
  }

  /** Precomputes the scores of recently read feeds for the next time bucket. Call it before that bucket starts. */
  warm(): void {
    const { granularityMs, nowMs } = this.#options
    if (granularityMs === 0) return
    const now = this.#bucket(nowMs()) + granularityMs
    const context: ScoreContext = { now: now / 1_000, external: {}, seed: 0 }
    for (const timeline of this.#timelines.all.slice(-MAX_WARMED)) {
      for (const scorer of this.#scorers.values()) {
        const { isTimed, isPersonal, isRandom } = scorer.ranking
        const isWanted = isTimed && !isPersonal && !isRandom && scorer.isUsedFor(timeline)
        if (isWanted) scorer.window(timeline, context)
      }
    }
  }

  /** The end of the current interval. At its beginning, the newest activities would lie in the future. */
  #bucket(nowMs: number): number {
    const { granularityMs } = this.#options
    return granularityMs === 0 ? nowMs : (Math.floor(nowMs / granularityMs) + 1) * granularityMs
  }

  #first({ isRandom }: Ranking, offset: number): PageCursor {
    const seed = isRandom ? randomInt(2 ** 32) : 0
    return { rankedAt: this.#bucket(this.#options.nowMs()), seed, offset }
  }

  #resume(feed: FeedId, ranking: Ranking, { session = '' }: PageCursor): Window | undefined {
    const found = this.#sessions.peek(session)
    if (found?.feed !== feed || found.window.ranking !== ranking) return undefined
    return found.endMs > this.#options.nowMs() ? found.window : undefined
  }

  #page(
    feed: FeedId,
    window: Window,
    cursor: PageCursor,
    start: number,
    limit: number,
  ): Omit<RankedPage, 'context'> {
    const { ranking, entries, marks, scores, order } = window
    const { rankedAt, seed } = cursor
    const rows = [...order.subarray(start, start + limit)]
    const results = rows.map((row) => ({ ...entries[row]!, score: scores[row]! }))
    const offset = start + rows.length
    const last = offset < order.length ? results.at(-1) : undefined
    if (last === undefined)
      return { ranking, marks, rankedAt, results, next: undefined, end: offset }
    const next = { rankedAt, seed, offset, session: this.#saveSession(feed, window), last }
    return { ranking, marks, rankedAt, results, next: formatCursor(next), end: offset }
  }

  /** Starts or extends a session. Readers of the same scores share one. */
  #saveSession(feed: FeedId, window: Window): string {
    const session = this.#sessionOf.get(window) ?? randomBytes(9).toString('base64url')
    this.#sessionOf.set(window, session)
    const { nowMs, sessionMs } = this.#options
    this.#sessions.set(session, { feed, window, endMs: nowMs() + sessionMs })
    for (const oldest of this.#sessions.rkeys()) {
      if (this.#sessions.peek(oldest)!.endMs > nowMs()) break
      this.#sessions.delete(oldest)
    }
    return session
  }
}

/** Where a page starts in newly computed scores: after the last activity of the previous page. */
function startOf({ entries, scores, order }: Window, { last, offset }: PageCursor): number {
  if (last === undefined) return offset
  const at = order.findIndex((row) => {
    const difference = compareScores(last.score, scores[row]!)
    return difference < 0 || (difference === 0 && entries[row]!.id < last.id)
  })
  return at === -1 ? order.length : at
}
