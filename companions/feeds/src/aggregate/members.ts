import { isId } from '../activity/ids.ts'
import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import { postedTo } from '../store/keys.ts'
import type { StoreReads } from '../store/store.ts'
import { type FeedEntry, readTexts } from '../timelines/timeline.ts'
import { type Details, detailsFor, readDetails } from './details.ts'

const CHUNK = 1_000

/** An activity as a member of its group. */
export interface Member extends Details {
  readonly entry: FeedEntry
}

/** Computes the details that are not stored: for entries written while the feed was flat, and those of pulled feeds. */
export async function membersOf(
  store: StoreReads,
  groups: Groups,
  feed: FeedId,
  entries: readonly FeedEntry[],
): Promise<Member[]> {
  const without = entries.filter(({ value }) => !value.includes('\n'))
  const texts = await readTexts(
    store,
    without.map(({ id }) => id),
  )
  const made = new Map(
    without.map(({ id, value }, at) => [
      id,
      detailsFor(groups, texts[at], isId(value) ? value : id)(feed),
    ]),
  )
  return entries.flatMap((entry) => {
    const details = readDetails(made.get(entry.id) ?? entry.value)
    return details === undefined ? [] : [{ ...details, entry }]
  })
}

/** Reads the activities that were added or sent to a feed, newest first and a chunk at a time. */
export async function* ownMembers(
  store: StoreReads,
  groups: Groups,
  feed: FeedId,
  before = '~',
): AsyncGenerator<Member[]> {
  const prefix = postedTo(feed)
  for (let end = prefix + before; ;) {
    const found = await store.range({ after: prefix, before: end, limit: CHUNK, isBackward: true })
    const entries = found.map(([key, value]) => ({
      id: key.slice(prefix.length),
      origin: undefined,
      value,
    }))
    yield await membersOf(store, groups, feed, entries)
    if (found.length < CHUNK) return
    end = found.at(-1)![0]
  }
}
