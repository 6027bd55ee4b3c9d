import type { FeedId } from '../feed-id.ts'
import type { StoreReads } from '../store/store.ts'
import { type FeedEntry, readTexts } from '../timelines/timeline.ts'

/** Activities as JSON, each with the feed it came from. */
export async function resultsOf(
  store: StoreReads,
  entries: readonly FeedEntry[],
): Promise<string[]> {
  const texts = await readTexts(
    store,
    entries.map(({ id }) => id),
  )
  // One may have been removed since the entries were read.
  return entries.flatMap(({ origin }, at) => {
    const text = texts[at]
    return text === undefined ? [] : [withOrigin(text, origin)]
  })
}

export function withOrigin(text: string, origin: FeedId | undefined): string {
  return `${text.slice(0, -1)},"origin":${origin === undefined ? 'null' : `"${origin}"`}}`
}
