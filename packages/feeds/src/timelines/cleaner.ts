// Deletes what only says that something is gone. It is needed while an earlier command about the same thing may still come: such a message
// would have to lie in nsqd for a month.

import { followedAt, isOver } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import { idsIn, removedSince, withIds } from '../activity/foreign-ids.ts'
import { activityId } from '../activity/ids.ts'
import { addedAt, originOf, removedAt } from '../activity/place.ts'
import { isLive, parseRecord, RECORD_KINDS } from '../records/record.ts'
import { postedPlace, postedTo, PULLED_FEEDS, readerKey, sentPlace, within } from '../store/keys.ts'
import type { Change, Entry, Store } from '../store/store.ts'
import { PUSHED } from './pulled.ts'

const DAY_MS = 86_400_000
const KEPT_MS = 30 * DAY_MS
/** By then followers have what was posted to a feed. */
const WRITTEN_WITHIN_MS = 60_000
const KEYS_PER_STEP = 1_000

interface CleanerOptions {
  readonly nowMs?: () => number
  /** So long after a feed was read it counts as one that is read. */
  readonly activeDays?: number
}

type Look = (entry: Entry, before: string) => Change | undefined | Promise<Change | undefined>

/** Goes through the store, a few keys at a time. */
export class Cleaner {
  readonly #store: Store
  readonly #nowMs: () => number
  readonly #rooms: readonly (readonly [prefix: string, look: Look])[]
  #room = 0
  #after = ''

  constructor(store: Store, { nowMs = Date.now, activeDays = 7 }: CleanerOptions = {}) {
    this.#store = store
    this.#nowMs = nowMs
    this.#rooms = [
      ['active ', (entry) => this.#lookAtReader(entry)],
      ['activity ', lookAtActivity],
      ['follower ', lookAtEdge],
      ['following ', lookAtEdge],
      ['foreign ', (entry, before) => this.#lookAtForeignId(entry, before)],
      ['place ', (entry, before) => this.#lookAtPlace(entry, before)],
      ...RECORD_KINDS.map((kind) => [`${kind} `, lookAtRecord] as const),
      [PULLED_FEEDS, (entry) => this.#lookAtPulled(entry)],
      [
        'reader ',
        ([key, at]) => (at < this.#ago(activeDays * DAY_MS) ? [key, undefined] : undefined),
      ],
    ]
  }

  /** The stamp of that time. */
  #ago(ms: number): string {
    return activityId((this.#nowMs() - ms) * 1_000, '')
  }

  /** Looks at the next keys. Must not run while commands are applied. Says whether that was the end of the store. */
  async step(): Promise<boolean> {
    const [prefix, look] = this.#rooms[this.#room]!
    const entries = await this.#store.range(within(prefix, KEYS_PER_STEP, this.#after))
    const before = this.#ago(KEPT_MS)
    const changes = await Promise.all(entries.map(async (entry) => look(entry, before)))
    await this.#store.write(changes.filter((change) => change !== undefined))
    this.#after = entries.at(-1)?.[0].slice(prefix.length) ?? ''
    if (entries.length === KEYS_PER_STEP) return false
    this.#after = ''
    this.#room = (this.#room + 1) % this.#rooms.length
    return this.#room === 0
  }

  async #lookAtReader([key]: Entry): Promise<Change | undefined> {
    const [, , source] = key.split(' ')
    const [reader] = await this.#store.get([readerKey(source as FeedId)])
    return reader === undefined ? [key, undefined] : undefined
  }

  /** What was posted a moment ago may not be with all followers yet. */
  async #lookAtPulled([key, state]: Entry): Promise<Change | undefined> {
    if (state !== PUSHED) return undefined
    const feed = key.slice(PULLED_FEEDS.length) as FeedId
    const [newest] = await this.#store.range({ ...within(postedTo(feed), 1), isBackward: true })
    return (newest?.[1] ?? '') < this.#ago(WRITTEN_WITHIN_MS) ? [key, undefined] : undefined
  }

  /** Keeps ids that are in the feed. */
  async #lookAtForeignId([key, value]: Entry, before: string): Promise<Change | undefined> {
    const isRemoval = removedSince(value) !== undefined
    if ((removedSince(value) ?? '') > before) return undefined
    const feed = key.split(' ')[1] as FeedId
    const ids = idsIn(value)
    const keys = ids.flatMap((id) => [postedPlace(id, feed), sentPlace(id, feed)])
    const places = await this.#store.get(keys)
    const left = ids.filter((_, at) => places.slice(2 * at, 2 * at + 2).some(addedAt))
    if (!isRemoval && left.length === ids.length) return undefined
    return [key, left.length === 0 ? undefined : withIds(left)]
  }

  /** What was sent is gone too when it is gone from where it was sent from. */
  async #lookAtPlace([key, value]: Entry, before: string): Promise<Change | undefined> {
    const since = addedAt(value)
    if (since === undefined)
      return (removedAt(value) ?? before) < before ? [key, undefined] : undefined
    const origin = originOf(value) as FeedId | ''
    if (origin === '' || since >= before) return undefined
    const [, id = ''] = key.split(' ')
    const [home] = await this.#store.get([postedPlace(id, origin)])
    return addedAt(home) === undefined ? [key, undefined] : undefined
  }
}

function lookAtActivity([key, value]: Entry, before: string): Change | undefined {
  return value.endsWith('\n') && value < before ? [key, undefined] : undefined
}

function lookAtRecord([key, value]: Entry, before: string): Change | undefined {
  const record = parseRecord(value)!
  const { at } = record
  return !isLive(record) && at < before ? [key, undefined] : undefined
}

function lookAtEdge([key, value]: Entry, before: string): Change | undefined {
  return isOver(value) && followedAt(value) < before ? [key, undefined] : undefined
}
