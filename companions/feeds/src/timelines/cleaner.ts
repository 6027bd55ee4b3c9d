// Deletes tombstones and expired markers. A tombstone is needed while an older command about the same thing may still
// arrive, so it is kept for 30 days.

import { followedAt, isUnfollowed } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import { idsIn, removedSince, withIds } from '../activity/foreign-ids.ts'
import { activityId } from '../activity/ids.ts'
import { addedAt, originOf, removedAt } from '../activity/membership.ts'
import { isLive, parseRecord, RECORD_KINDS } from '../records/record.ts'
import {
  postedMembershipKey,
  postedTo,
  PULLED_FEEDS,
  readerKey,
  sentMembershipKey,
  within,
} from '../store/keys.ts'
import type { Change, Entry, Store } from '../store/store.ts'
import { PUSHED } from './pulled.ts'

const DAY_MS = 86_400_000
const TOMBSTONE_TTL_MS = 30 * DAY_MS
/** The time allowed for fan-out to reach all followers. */
const FAN_OUT_GRACE_MS = 60_000
const KEYS_PER_STEP = 1_000

interface CleanerOptions {
  readonly nowMs?: () => number
  /** How long a feed stays active after a read. */
  readonly activeDays?: number
}

type Sweep = (entry: Entry, before: string) => Change | undefined | Promise<Change | undefined>

/** Scans the store incrementally, one key prefix after another. */
export class Cleaner {
  readonly #store: Store
  readonly #nowMs: () => number
  readonly #sweeps: readonly (readonly [prefix: string, sweep: Sweep])[]
  #sweepIndex = 0
  #after = ''

  constructor(store: Store, { nowMs = Date.now, activeDays = 7 }: CleanerOptions = {}) {
    this.#store = store
    this.#nowMs = nowMs
    this.#sweeps = [
      ['active ', (entry) => this.#sweepActiveFollower(entry)],
      ['activity ', sweepActivity],
      ['follower ', sweepEdge],
      ['following ', sweepEdge],
      ['foreign ', (entry, before) => this.#sweepForeignId(entry, before)],
      ['intents ', sweepIntents],
      ['place ', (entry, before) => this.#sweepMembership(entry, before)],
      ...RECORD_KINDS.map((kind) => [`${kind} `, sweepRecord] as const),
      [PULLED_FEEDS, (entry) => this.#sweepPulled(entry)],
      [
        'reader ',
        ([key, at]) => (at < this.#ago(activeDays * DAY_MS) ? [key, undefined] : undefined),
      ],
    ]
  }

  /** A stamp from `ms` ago. */
  #ago(ms: number): string {
    return activityId((this.#nowMs() - ms) * 1_000, '')
  }

  /** Cleans the next keys, and returns whether the pass is complete. Must not run while commands are applied. */
  async step(): Promise<boolean> {
    const [prefix, sweep] = this.#sweeps[this.#sweepIndex]!
    const entries = await this.#store.range(within(prefix, KEYS_PER_STEP, this.#after))
    const before = this.#ago(TOMBSTONE_TTL_MS)
    const changes = await Promise.all(entries.map(async (entry) => sweep(entry, before)))
    await this.#store.write(changes.filter((change) => change !== undefined))
    this.#after = entries.at(-1)?.[0].slice(prefix.length) ?? ''
    if (entries.length === KEYS_PER_STEP) return false
    this.#after = ''
    this.#sweepIndex = (this.#sweepIndex + 1) % this.#sweeps.length
    return this.#sweepIndex === 0
  }

  async #sweepActiveFollower([key]: Entry): Promise<Change | undefined> {
    const [, , source] = key.split(' ')
    const [reader] = await this.#store.get([readerKey(source as FeedId)])
    return reader === undefined ? [key, undefined] : undefined
  }

  /** Ends pulling once the feed is quiet, because a recent activity may not have reached all followers yet. */
  async #sweepPulled([key, state]: Entry): Promise<Change | undefined> {
    if (state !== PUSHED) return undefined
    const feed = key.slice(PULLED_FEEDS.length) as FeedId
    const [newest] = await this.#store.range({ ...within(postedTo(feed), 1), isBackward: true })
    return (newest?.[1] ?? '') < this.#ago(FAN_OUT_GRACE_MS) ? [key, undefined] : undefined
  }

  /** Keeps only the ids that are still in the feed. */
  async #sweepForeignId([key, value]: Entry, before: string): Promise<Change | undefined> {
    const isRemoval = removedSince(value) !== undefined
    if ((removedSince(value) ?? '') > before) return undefined
    const feed = key.split(' ')[1] as FeedId
    const ids = idsIn(value)
    const keys = ids.flatMap((id) => [postedMembershipKey(id, feed), sentMembershipKey(id, feed)])
    const memberships = await this.#store.get(keys)
    const left = ids.filter((_, at) => memberships.slice(2 * at, 2 * at + 2).some(addedAt))
    if (!isRemoval && left.length === ids.length) return undefined
    return [key, left.length === 0 ? undefined : withIds(left)]
  }

  /** Deletes old tombstones, and old memberships of targets whose origin no longer has the activity. */
  async #sweepMembership([key, value]: Entry, before: string): Promise<Change | undefined> {
    const since = addedAt(value)
    if (since === undefined)
      return (removedAt(value) ?? before) < before ? [key, undefined] : undefined
    const origin = originOf(value) as FeedId | ''
    if (origin === '' || since >= before) return undefined
    const [, id = ''] = key.split(' ')
    const [source] = await this.#store.get([postedMembershipKey(id, origin)])
    return addedAt(source) === undefined ? [key, undefined] : undefined
  }
}

function sweepActivity([key, value]: Entry, before: string): Change | undefined {
  return value.endsWith('\n') && value < before ? [key, undefined] : undefined
}

function sweepIntents([key, value]: Entry, before: string): Change | undefined {
  const intents = JSON.parse(value) as { readonly at: string }[]
  return intents.every(({ at }) => at < before) ? [key, undefined] : undefined
}

function sweepRecord([key, value]: Entry, before: string): Change | undefined {
  const record = parseRecord(value)!
  const { at } = record
  return !isLive(record) && at < before ? [key, undefined] : undefined
}

function sweepEdge([key, value]: Entry, before: string): Change | undefined {
  return isUnfollowed(value) && followedAt(value) < before ? [key, undefined] : undefined
}
