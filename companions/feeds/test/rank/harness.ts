import { compile, type Expression } from '@tsq/expression'

import type { Activity } from '../../src/activity/activity.ts'
import { apply } from '../../src/commands/apply.ts'
import type { CommandBody } from '../../src/commands/command.ts'
import { FanOut } from '../../src/timelines/fan-out.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { activityId, Stamps } from '../../src/activity/ids.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { type Scored, scoreLanguage } from '../../src/rank/language.ts'
import { RankedFeeds, type RankedFeedsOptions } from '../../src/rank/ranked-feeds.ts'
import { parseRankings } from '../../src/rank/ranking.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import { ObservedStore } from '../../src/store/observed.ts'
import { formatTime } from '../../src/activity/time.ts'
import { PulledFeeds } from '../../src/timelines/pulled.ts'
import { readEntries, readTexts } from '../../src/timelines/timeline.ts'

export const FEED = 'timeline:eric' as FeedId
/** 2026-07-01T12:00:00 */
export const START_MS = 1_782_907_200_000

/** A seeded generator of integers below `limit`. */
export function seededRandom(seed: number): (limit: number) => number {
  let state = seed
  return (limit) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0
    return (state >>> 8) % limit
  }
}

/** One ranked feed in memory, with a manual clock. */
export class RankedFeed {
  nowMs = START_MS
  readonly ranked: RankedFeeds
  readonly #store: ObservedStore
  readonly #fanOut: FanOut
  readonly #stamps = new Stamps()
  readonly #scores: ReadonlyMap<string, Expression<Scored>>

  constructor(
    scores: Readonly<Record<string, string>>,
    options: Partial<Omit<RankedFeedsOptions, 'store' | 'pulled' | 'rankings' | 'nowMs'>> = {},
    limits = DEFAULT_LIMITS,
  ) {
    const language = scoreLanguage(new Map(), {})
    this.#scores = new Map(
      Object.entries(scores).map(([name, score]) => [name, compile(score, language)]),
    )
    this.#store = new ObservedStore(new MemoryStore())
    const pulled = new PulledFeeds(this.#store, 1_000)
    this.#fanOut = new FanOut(this.#store, limits)
    const methods = Object.entries(scores).map(([name, score]) => [name, { score }])
    this.ranked = new RankedFeeds({
      store: this.#store,
      pulled,
      rankings: new Map([['timeline', parseRankings(Object.fromEntries(methods))]]),
      nowMs: () => this.nowMs,
      granularityMs: 60_000,
      sessionMs: 300_000,
      maxSessions: 1_000,
      maxActivities: 10_000,
      ...options,
    })
    this.#store.addObservers(pulled, this.ranked)
  }

  async do(...bodies: readonly CommandBody[]): Promise<void> {
    const commands = bodies.map((body) => ({ v: 1 as const, at: this.#stamps.next(), ...body }))
    let jobs = await apply(this.#store, commands)
    while (jobs.length > 0) jobs = await this.#fanOut.run(jobs)
  }

  /** Adds an activity of this age. */
  async add(
    ageMs: number,
    fields: Readonly<Record<string, unknown>>,
    feed = FEED,
  ): Promise<string> {
    const micros = (this.nowMs - ageMs) * 1_000
    const id = activityId(micros, undefined)
    const time = formatTime(micros)
    const activity: Activity = { id, actor: 'a', verb: 'v', object: 'o', time, ...fields }
    await this.do({ op: 'add', feed, activity, to: [] })
    return id
  }

  change(id: string, set: Readonly<Record<string, unknown>>): Promise<void> {
    return this.do({ op: 'change', id, set, unset: [] })
  }

  remove(id: string): Promise<void> {
    return this.do({ op: 'remove', feed: FEED, id })
  }

  /** The reference ranking: reads, scores and sorts everything without caches. */
  async rankUncached(
    ranking: string,
    rankedAt: number,
    external: Readonly<Record<string, unknown>> = {},
  ): Promise<{ id: string; score: number }[]> {
    const { evaluate } = this.#scores.get(ranking)!
    const entries = await readEntries(this.#store, FEED, { limit: 1_000 })
    const texts = await readTexts(
      this.#store,
      entries.map(({ id }) => id),
    )
    const context = { now: rankedAt / 1_000, external, seed: 0 }
    const scored = entries.map(({ id, origin }, at) => {
      const activity = JSON.parse(texts[at]!) as Activity
      return { id, score: evaluate({ activity, origin, context }) }
    })
    return scored.toSorted((left, right) => {
      const difference = valueOf(right) - valueOf(left)
      return difference === 0 ? Number(left.id < right.id) || -1 : difference
    })
  }
}

/** These scores are never infinite. */
function valueOf({ score }: { readonly score: number }): number {
  return Number.isNaN(score) ? -Number.MAX_VALUE : score
}
