// `discard_actors`: a read without the activities of some actors, such as those that the reader has blocked.

import { actorOf } from '../../activity/actors.ts'
import type { FeedId } from '../../feed-id.ts'
import type { StoreReads } from '../../store/store.ts'
import { type FeedEntry, type Page, readEntries, readTexts } from '../../timelines/timeline.ts'
import type { Params } from '../params.ts'
import type { Context } from '../route.ts'

export const DISCARD_PARAMETERS = ['discard_actors', 'discard_actors_sep']
/** A request that has skipped this many activities returns a short page. */
export const MAX_DISCARDED = 1_000
const ENTRIES_PER_READ = 100

export function discardedActors(params: Params): ReadonlySet<string> {
  const separator = params.text('discard_actors_sep')
  if (separator === undefined) return new Set(params.list('discard_actors'))
  return new Set(params.text('discard_actors')?.split(separator).filter(Boolean))
}

export async function withoutActors<Entry extends { readonly id: string }>(
  store: StoreReads,
  entries: readonly Entry[],
  actors: ReadonlySet<string>,
): Promise<readonly Entry[]> {
  if (actors.size === 0) return entries
  const texts = await readTexts(
    store,
    entries.map(({ id }) => id),
  )
  return entries.filter((_, at) => !actors.has(actorOf(texts[at]) ?? ''))
}

export interface FlatPage {
  readonly entries: readonly FeedEntry[]
  /** The query that selects the start of the next page; undefined at the end of the feed. */
  readonly cursor: string | undefined
}

/** A page of a flat feed. `limit` and `offset` count only the activities that are not discarded. */
export async function readFlatEntries(
  { store, pulled }: Context,
  feed: FeedId,
  page: Page,
  actors: ReadonlySet<string>,
): Promise<FlatPage> {
  const { limit, offset = 0 } = page
  if (limit === 0) return { entries: [], cursor: undefined }
  const merged = await pulled.of(feed)
  if (actors.size === 0) return pageOf(await readEntries(store, feed, page, merged), limit)
  const kept: FeedEntry[] = []
  let rest: Page = { ...page, offset: 0, limit: ENTRIES_PER_READ }
  for (let scanned = ENTRIES_PER_READ; ; scanned += ENTRIES_PER_READ) {
    const entries = await readEntries(store, feed, rest, merged)
    kept.push(...(await withoutActors(store, entries, actors)))
    if (kept.length >= offset + limit || entries.length < ENTRIES_PER_READ) {
      return pageOf(kept.slice(offset, offset + limit), limit)
    }
    const before = entries.at(-1)!.id
    if (scanned - kept.length >= MAX_DISCARDED) {
      const cursor = `id_lt=${before}&offset=${Math.max(offset - kept.length, 0)}`
      return { entries: kept.slice(offset), cursor }
    }
    rest = { ...rest, before }
  }
}

function pageOf(entries: readonly FeedEntry[], limit: number): FlatPage {
  return { entries, cursor: entries.length === limit ? `id_lt=${entries.at(-1)!.id}` : undefined }
}
