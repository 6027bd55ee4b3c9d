import { randomBytes, randomInt } from 'node:crypto'

import type { Marks } from '../aggregate/marks.ts'
import { FeedError, refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, StoreReads } from '../store/store.ts'
import type { PulledFeeds } from '../timelines/pulled.ts'
import type { RankedEntry } from './cells.ts'
import type { Asked } from './language.ts'
import { compareScores } from './order.ts'
import { type Place, placeOf, textOfPlace } from './place.ts'
import type { Ranking } from './ranking.ts'
import { Timelines } from './timelines.ts'
import { Scorer, type Window } from './window.ts'

export interface RankedFeedsOptions {
  readonly store: StoreReads
  readonly pulled: PulledFeeds
  /** By the names of feed groups, then by their own. */
  readonly rankings: ReadonlyMap<string, ReadonlyMap<string, Ranking>>
  readonly nowMs: () => number
  /** Scores are those of the last multiple of this time; 0 for exact ones. */
  readonly granularityMs: number
  /** Pages that were begun go on for so long. */
  readonly sessionMs: number
  /** With more sessions, the one that was used longest ago ends early. */
  readonly mostSessions: number
  /** Activities kept in memory, in all feeds together. */
  readonly mostActivities: number
}

export interface Question {
  readonly ranking: string
  readonly limit: number
  /** Activities passed over, where no page came before. */
  readonly offset?: number
  /** `next` of the page before. */
  readonly after?: string
  /** What the score calls `external`. */
  readonly variables: Readonly<Record<string, unknown>>
}

export interface RankedPage {
  readonly ranking: Ranking
  readonly asked: Asked
  readonly marks: Marks
  /** The time that the scores are for, in milliseconds. */
  readonly rankedAt: number
  readonly results: readonly (RankedEntry & { readonly score: number })[]
  /** Leads to the next page; undefined where there is none. */
  readonly next: string | undefined
  /** The offset of the next page. */
  readonly end: number
}

interface Session {
  readonly feed: FeedId
  readonly window: Window
  readonly endMs: number
}

const MOST_WARMED = 100

/** Reads feeds in the order of scores. */
export class RankedFeeds implements Observer {
  readonly #options: RankedFeedsOptions
  readonly #timelines: Timelines
  readonly #scorers = new Map<string, Scorer>()
  /** Pages that were begun. Those used last are at the end. */
  readonly #sessions = new Map<string, Session>()
  readonly #sessionOf = new WeakMap<Window, string>()

  constructor(options: RankedFeedsOptions) {
    const { store, pulled, rankings, mostActivities } = options
    this.#options = options
    this.#timelines = new Timelines(store, pulled, mostActivities)
    for (const [slug, methods] of rankings) {
      for (const [name, ranking] of methods) {
        this.#scorers.set(`${slug} ${name}`, new Scorer(ranking, this.#timelines.cells))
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

  /** @throws {FeedError} where there is no such ranking, or `after` is none of ours */
  async read(feed: FeedId, question: Question): Promise<RankedPage> {
    const { ranking: name, after, offset = 0, limit, variables } = question
    const slug = feed.slice(0, feed.indexOf(':'))
    const scorer = this.#scorers.get(`${slug} ${name}`)
    if (scorer === undefined) {
      throw new FeedError(
        'MissingRankingException',
        `feed group ${slug} has no ranking named ${JSON.stringify(name)}`,
      )
    }
    const place = after === undefined ? this.#first(scorer.ranking, offset) : placeOf(after)
    if (place === undefined) refuse('invalid after: use the next of a ranked page')
    const { rankedAt, seed } = place
    const asked: Asked = { now: rankedAt / 1_000, external: variables, seed }
    const begun = this.#resume(feed, scorer.ranking, place)
    if (begun !== undefined) {
      return { ...this.#page(feed, begun, place, place.offset, limit), asked }
    }
    const window = await this.#timelines.read(feed, (timeline) => scorer.window(timeline, asked))
    return { ...this.#page(feed, window, place, startOf(window, place), limit), asked }
  }

  /**
   * Scores what is read most for the time after `rankedAt`, so that it is there when that comes. To be called
   * some time before.
   */
  warm(): void {
    const { granularityMs, nowMs } = this.#options
    if (granularityMs === 0) return
    const now = this.#bucket(nowMs()) + granularityMs
    const asked: Asked = { now: now / 1_000, external: {}, seed: 0 }
    for (const timeline of this.#timelines.all.slice(-MOST_WARMED)) {
      for (const scorer of this.#scorers.values()) {
        const { isTimed, isPersonal, isRandom } = scorer.ranking
        const isWanted = isTimed && !isPersonal && !isRandom && scorer.isUsedFor(timeline)
        if (isWanted) scorer.window(timeline, asked)
      }
    }
  }

  #bucket(nowMs: number): number {
    const { granularityMs } = this.#options
    return granularityMs === 0 ? nowMs : Math.floor(nowMs / granularityMs) * granularityMs
  }

  #first({ isRandom }: Ranking, offset: number): Place {
    const seed = isRandom ? randomInt(2 ** 32) : 0
    return { rankedAt: this.#bucket(this.#options.nowMs()), seed, offset }
  }

  #resume(feed: FeedId, ranking: Ranking, { session = '' }: Place): Window | undefined {
    const found = this.#sessions.get(session)
    if (found?.feed !== feed || found.window.ranking !== ranking) return undefined
    return found.endMs > this.#options.nowMs() ? found.window : undefined
  }

  #page(
    feed: FeedId,
    window: Window,
    place: Place,
    start: number,
    limit: number,
  ): Omit<RankedPage, 'asked'> {
    const { ranking, entries, marks, scores, order } = window
    const { rankedAt, seed } = place
    const rows = [...order.subarray(start, start + limit)]
    const results = rows.map((row) => ({ ...entries[row]!, score: scores[row]! }))
    const offset = start + rows.length
    const last = offset < order.length ? results.at(-1) : undefined
    if (last === undefined)
      return { ranking, marks, rankedAt, results, next: undefined, end: offset }
    const next = { rankedAt, seed, offset, session: this.#keep(feed, window), last }
    return { ranking, marks, rankedAt, results, next: textOfPlace(next), end: offset }
  }

  /** Readers of the same scores go on with the same session. */
  #keep(feed: FeedId, window: Window): string {
    const session = this.#sessionOf.get(window) ?? randomBytes(9).toString('base64url')
    this.#sessionOf.set(window, session)
    this.#sessions.delete(session)
    const { nowMs, sessionMs, mostSessions } = this.#options
    this.#sessions.set(session, { feed, window, endMs: nowMs() + sessionMs })
    for (const [oldest, { endMs }] of this.#sessions) {
      if (endMs > nowMs() && this.#sessions.size <= mostSessions) break
      this.#sessions.delete(oldest)
    }
    return session
  }
}

/** Where a page begins in scores that its reader has not seen yet: behind the last activity shown. */
function startOf({ entries, scores, order }: Window, { last, offset }: Place): number {
  if (last === undefined) return offset
  const at = order.findIndex((row) => {
    const difference = compareScores(last.score, scores[row]!)
    return difference < 0 || (difference === 0 && entries[row]!.id < last.id)
  })
  return at === -1 ? order.length : at
}
