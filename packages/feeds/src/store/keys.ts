// What lies where in a store. Feeds and ids have no space in them, so that keys are words with spaces between.
//
//   activity <id>                        what it says: see content.ts
//   place <id> posted <feed>             +stamp while it is in the feed, -stamp since it was removed: its followers get it
//   place <id> sent <feed>               the same for a target of `to`, followed by the first feed; or for one of `add_to_many`
//   posted <feed> <id>                   the stamp, for each activity in the feed that was added to it or names it in `to`
//   timeline <feed> <id> <origin>        what the feed got by following the origin: nothing
//   timeline <feed> <id> >               added by `add_to_many`; in format 1 also by `to`, with the first feed as the value
//                                        the last three with more behind it where activities stand together: see aggregate/details.ts
//   following <source> <target>          see follows/edge.ts
//   follower <target> <source>           the same
//   reader <feed>                        when somebody read it last: a stamp, for some days
//   active <target> <source>             a follower that has a reader: the stamp since which this is known
//   pulled <target>                      it has too many followers to write to each: see timelines/pulled.ts
//   marks <feed>                         what its reader has seen and read: see aggregate/marks.ts
//   foreign <feed> <hash>                ids with this foreign id: see foreign-ids.ts
//
// Since format 2 (see format.ts):
//
//   newest-following <source> <stamp>    the target of a follow, in the order of time
//   newest-follower <target> <stamp>     its source
//   actor <hash> <id>                    nothing: the activities of an actor
//   user <id>                            see records/record.ts
//   entry <collection>:<id>              the same
//   reaction <id>                        the same
//   reactions <list> <stamp>             a reaction's id and kind: see records/reaction.ts
//   counts <subject>                     reactions to an activity or reaction, by kind, as JSON
//   counts <subject>/<user>              the same for one user, while that user has any
//   meta <name>                          the format; with PostgreSQL also the store's id and its writer
//   log <number>                         with PostgreSQL, recent writes: see cluster/change-log.ts

import { createHash } from 'node:crypto'

import type { FeedId } from '../feed-id.ts'
import type { Range } from './store.ts'

export const activityKey = (id: string): string => `activity ${id}`

export const postedPlace = (id: string, feed: FeedId): string => `place ${id} posted ${feed}`
export const sentPlace = (id: string, feed: FeedId): string => `place ${id} sent ${feed}`
export const postedPlaces = (id: string): string => `place ${id} posted `
export const sentPlaces = (id: string): string => `place ${id} sent `
export const feedOfPlace = (key: string): FeedId => key.slice(key.lastIndexOf(' ') + 1) as FeedId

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

export const newestFollowingOf = (source: FeedId): string => `newest-following ${source} `
export const newestFollowersOf = (target: FeedId): string => `newest-follower ${target} `

export const activitiesBy = (actor: string): string => `actor ${hashOf(actor)} `

export const COUNTS = 'counts '
export const REACTION_LISTS = 'reactions '

export function foreignKey(feed: FeedId, foreignId: string): string {
  return `foreign ${feed} ${hashOf(foreignId)}`
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url')
}

/** The first two words of a key, such as `activity <id>` or `timeline <feed>`. Caches are invalidated by them. */
export function nameOf(key: string): string {
  const end = key.indexOf(' ', key.indexOf(' ') + 1)
  return end === -1 ? key : key.slice(0, end)
}

/** All keys that begin with `prefix`, or those among them that go on behind `after`. */
export function within(prefix: string, limit: number, after = ''): Range {
  const last = prefix.length - 1
  const next = String.fromCodePoint(prefix.codePointAt(last)! + 1)
  return { after: prefix + after, before: prefix.slice(0, last) + next, limit }
}
