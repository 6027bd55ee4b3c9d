import { textOf } from '../activity/content.ts'
import type { FeedId } from '../feed-id.ts'
import { activityKey, postedTo, SENT, timelineOf, within } from '../store/keys.ts'
import type { Entry, Range, StoreReads } from '../store/store.ts'
import { NOTHING_PULLED, type PulledEntries } from './pulled.ts'

/** An activity as it stands in a feed. */
export interface FeedEntry {
  readonly id: string
  /** The feed it came from; undefined where it was added to this one. */
  readonly origin: FeedId | undefined
  /** As the store has it, with details where activities stand together. */
  readonly value: string
}

/** Which part of a feed is read, newest first. */
export interface Page {
  readonly limit: number
  /** Entries passed over. */
  readonly offset?: number
  /** Only ids after this one, or from it on. */
  readonly after?: string
  readonly from?: string
  /** Only ids before this one, or up to it. */
  readonly before?: string
  readonly upTo?: string
}

const ID_CHARS = 36
/** Behind a space, and before all that stands in words. */
const END = '!'

/** The entries of a feed, newest first; those that came in several ways once. */
export async function readEntries(
  store: StoreReads,
  feed: FeedId,
  page: Page,
  pulled = NOTHING_PULLED,
): Promise<FeedEntry[]> {
  const { limit, offset = 0 } = page
  const wanted = limit + offset
  // An activity may be there several times. Where that leaves too few, more is read.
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
      const range = { ...within(prefix, count), isBackward: true }
      const entries = await store.range({ ...range, ...boundsOf(prefix, page) })
      return entries.map(([key, value]): Entry => [key.slice(prefix.length), value])
    }),
  )
  // Behind the last entry of a list that goes on there may be others.
  const ends = [posted!, timeline!].filter((list) => list.length === count)
  const last = ends.map((list) => list.at(-1)![0].slice(0, ID_CHARS))
  const horizon = last.toSorted().at(-1) ?? ''
  const found = new Map<string, FeedEntry>()
  for (const [id, value] of posted!) found.set(id, { id, origin: undefined, value })
  for (const [words, value] of timeline!) {
    const [id = '', origin = ''] = words.split(' ')
    if (pulled.origins.has(origin)) continue
    if (found.has(id)) continue
    found.set(id, { id, origin: origin === SENT ? undefined : (origin as FeedId), value })
  }
  for (const entry of pulled.entries) {
    if (!found.has(entry.id) && isIn(page, entry.id)) found.set(entry.id, entry)
  }
  const entries = [...found.values()]
    .filter(({ id }) => id >= horizon)
    .toSorted((left, right) => (left.id < right.id ? 1 : -1))
  return { entries, isAll: ends.length === 0 }
}

/** The part of a range in which the page's ids lie. */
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

/** A text before the id, and behind all that are before it. */
function justBefore(id: string): string {
  return id.slice(0, -1) + String.fromCodePoint(id.codePointAt(id.length - 1)! - 1)
}

/** The activities as JSON, ready to be sent; undefined where there is none. */
export async function readTexts(
  store: StoreReads,
  ids: readonly string[],
): Promise<(string | undefined)[]> {
  return (await store.get(ids.map(activityKey))).map(textOf)
}
