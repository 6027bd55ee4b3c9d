// What lies where in a store. Feeds and ids have no space in them, so that keys are words with spaces between.
//
//   activity <id>                        what it says: see content.ts
//   place <id> posted <feed>             +stamp while it is in the feed, -stamp since it was removed: its followers get it
//   place <id> sent <feed>               the same where only the feed gets it, and behind the stamp the feed that it was sent from
//   posted <feed> <id>                   the stamp, for all that was posted to a feed and is there
//   timeline <feed> <id> <origin>        what the feed got by following the origin: nothing
//   timeline <feed> <id> >               what was sent to it: the feed that it was sent from
//                                        the last three with more behind it where activities stand together: see aggregate/details.ts
//   following <source> <target>          see follows/edge.ts
//   follower <target> <source>           the same
//   reader <feed>                        when somebody read it last: a stamp, for some days
//   active <target> <source>             a follower that has a reader: the stamp since which this is known
//   pulled <target>                      it has too many followers to write to each: see timelines/pulled.ts
//   marks <feed>                         what its reader has seen and read: see aggregate/marks.ts
//   foreign <feed> <hash>                ids with this foreign id: see foreign-ids.ts

import { createHash } from 'node:crypto'

import type { FeedId } from '../feed-id.ts'
import type { Range } from './store.ts'

export const activityKey = (id: string): string => `activity ${id}`

export const postedPlace = (id: string, feed: FeedId): string => `place ${id} posted ${feed}`
export const sentPlace = (id: string, feed: FeedId): string => `place ${id} sent ${feed}`
export const postedPlaces = (id: string): string => `place ${id} posted `
export const sentPlaces = (id: string): string => `place ${id} sent `

export const POSTED = 'posted '
export const postedTo = (feed: FeedId): string => `${POSTED}${feed} `
export const TIMELINES = 'timeline '
export const timelineOf = (feed: FeedId): string => `${TIMELINES}${feed} `
/** Stands in a timeline in place of an origin that is followed. */
export const SENT = '>'

export const followingOf = (source: FeedId): string => `following ${source} `
export const followersOf = (target: FeedId): string => `follower ${target} `

export const readerKey = (feed: FeedId): string => `reader ${feed}`
export const activeFollowersOf = (target: FeedId): string => `active ${target} `
export const PULLED_FEEDS = 'pulled '
export const pulledKey = (feed: FeedId): string => PULLED_FEEDS + feed

export const marksKey = (feed: FeedId): string => `marks ${feed}`

export function foreignKey(feed: FeedId, foreignId: string): string {
  return `foreign ${feed} ${createHash('sha256').update(foreignId).digest('base64url')}`
}

/** All keys that begin with `prefix`, or those among them that go on behind `after`. */
export function within(prefix: string, limit: number, after = ''): Range {
  const last = prefix.length - 1
  const next = String.fromCodePoint(prefix.codePointAt(last)! + 1)
  return { after: prefix + after, before: prefix.slice(0, last) + next, limit }
}
