import { textOf } from '../activity/content.ts'
import type { FeedId } from '../feed-id.ts'
import { activityKey, HIDDEN, postedTo, SENT, timelineOf, within } from '../store/keys.ts'
import type { Entry, Range, StoreReads } from '../store/store.ts'

/** An activity's entry in a feed. */
export interface FeedEntry {
  readonly id: string
  /** The followed feed that it came from; undefined if it was added to this one. */
  readonly origin: FeedId | undefined
  /** The stored value, which includes the details in an aggregated feed. */
  readonly value: string
}

/** The entries that one feed gets from pulled feeds: see pulled.ts. */
export interface PulledEntries {
  /** All pulled feeds. Timeline entries that were written for them earlier are ignored. */
  readonly origins: ReadonlySet<string>
  /** Those to which this feed has a follow edge. */
  readonly followed: ReadonlySet<string>
  readonly entries: readonly FeedEntry[]
}

export const NOTHING_PULLED: PulledEntries = {
  origins: new Set(),
  followed: new Set(),
  entries: [],
}

/** The part of a feed to read, newest first. */
export interface Page {
  readonly limit: number
  readonly offset?: number
  /** The lower bound of ids, exclusive or inclusive. */
  readonly after?: string
  readonly from?: string
  /** The upper bound of ids, exclusive or inclusive. */
  readonly before?: string
  readonly upTo?: string
  /** `received` leaves out the feed's own activities, and `followed` also those of `add_to_many`. */
  readonly only?: 'received' | 'followed'
}

const ID_CHARS = 36
/** Sorts after a space and before every other character of a key. */
const END = '!'

/** The entries of a feed, newest first and without duplicates. */
export async function readEntries(
  store: StoreReads,
  feed: FeedId,
  page: Page,
  pulled = NOTHING_PULLED,
): Promise<FeedEntry[]> {
  const { limit, offset = 0 } = page
  const wanted = limit + offset
  // An activity may have several entries. If too few remain after deduplication, read more.
  for (let count = wanted; ; count *= 2) {
    const { entries, isAll } = await newest(store, feed, page, count, pulled)
    if (isAll || entries.length >= wanted) return entries.slice(offset, wanted)
  }
}

async function newest(
  store: StoreReads,
  feed: FeedId,
  page: Page,
  count: number,
  pulled: PulledEntries,
): Promise<{ entries: FeedEntry[]; isAll: boolean }> {
  const [posted, timeline] = await Promise.all(
    [postedTo(feed), timelineOf(feed)].map(async (prefix) => {
      if (page.only !== undefined && prefix === postedTo(feed)) return []
      const range = { ...within(prefix, count), isBackward: true }
      const entries = await store.range({ ...range, ...boundsOf(prefix, page) })
      return entries.map(([key, value]): Entry => [key.slice(prefix.length), value])
    }),
  )
  // The merge is complete only down to the last entry of each truncated list.
  const ends = [posted!, timeline!].filter((list) => list.length === count)
  const last = ends.map((list) => list.at(-1)![0].slice(0, ID_CHARS))
  const horizon = last.toSorted().at(-1) ?? ''
  const found = new Map<string, FeedEntry>()
  for (const [id, value] of posted!) found.set(id, { id, origin: undefined, value })
  const hidden = new Set<string>()
  for (const [words, value] of timeline!) {
    const [id = '', origin = ''] = words.split(' ')
    if (origin === HIDDEN) hidden.add(id)
    if (origin === SENT ? page.only === 'followed' : hidden.has(id)) continue
    if (pulled.origins.has(origin)) continue
    if (found.has(id)) continue
    found.set(id, { id, origin: origin === SENT ? undefined : (origin as FeedId), value })
  }
  for (const entry of pulled.entries) {
    if (!found.has(entry.id) && !hidden.has(entry.id) && isIn(page, entry.id))
      found.set(entry.id, entry)
  }
  const entries = [...found.values()]
    .filter(({ id }) => id >= horizon)
    .toSorted((left, right) => (left.id < right.id ? 1 : -1))
  return { entries, isAll: ends.length === 0 }
}

/** The key bounds for a page's id bounds. */
function boundsOf(prefix: string, page: Page): Partial<Range> {
  const { after, from, before, upTo } = page
  const low = after === undefined ? from && `${justBefore(from)}${END}` : `${after}${END}`
  const high = before ?? (upTo && `${upTo}${END}`)
  return {
    ...(low === undefined ? {} : { after: prefix + low }),
    ...(high === undefined ? {} : { before: prefix + high }),
  }
}

function isIn({ after, from, before, upTo }: Page, id: string): boolean {
  const isAfter = after === undefined ? id >= (from ?? '') : id > after
  return isAfter && (before === undefined ? id <= (upTo ?? '~') : id < before)
}

/** A string that sorts before this id, and not before any smaller id. */
function justBefore(id: string): string {
  return id.slice(0, -1) + String.fromCodePoint(id.codePointAt(id.length - 1)! - 1)
}

/** The activities as stored JSON; undefined for one that does not exist. */
export async function readTexts(
  store: StoreReads,
  ids: readonly string[],
): Promise<(string | undefined)[]> {
  return (await store.get(ids.map(activityKey))).map(textOf)
}
