// The key layout of the store. A key is a list of words separated by spaces, which feed ids and ids never contain.
//
//   activity <id>                        its content: see activity/content.ts
//   place <id> posted <feed>             its membership in a feed that it was added to: see activity/membership.ts
//   place <id> sent <feed>               the same for a target of `to` (with the origin) or of `add_to_many` (without)
//   posted <feed> <id>                   the stamp of each activity that was added to the feed or names it in `to`
//   timeline <feed> <id> <origin>        empty: an activity that the feed got by following the origin
//   timeline <feed> <id> >               added by `add_to_many`; in format 1 also by `to`, with the first feed as the value
//                                        (aggregated feeds append details to these three values: see aggregate/details.ts)
//   timeline <feed> <id> ~               empty: the activity was removed from this feed, which hides it from every origin
//   following <source> <target>          see follows/edge.ts
//   follower <target> <source>           the same
//   reader <feed>                        the stamp of its last reported read, kept for `--active-days`
//   active <target> <source>             an active follower: the stamp at which it was recorded
//   pulled <target>                      it has too many followers for fan-out: see timelines/pulled.ts
//   marks <feed>                         its seen and read state: see aggregate/marks.ts
//   foreign <feed> <hash>                ids with this foreign id: see activity/foreign-ids.ts
//
// Since format 2 (see format.ts):
//
//   newest-following <source> <stamp>    the target of a follow, in the order of time
//   newest-follower <target> <stamp>     its source
//   actor <hash> <id>                    empty: indexes the activities of an actor
//   intents <id>                         what recent requests have asked of an activity: see commands/intents.ts
//   user <id>                            see records/record.ts
//   entry <collection>:<id>              the same
//   reaction <id>                        the same
//   reactions <list> <stamp>             a reaction's id and kind: see records/reaction.ts
//   counts <subject>                     reactions to an activity or reaction, by kind, as JSON
//   counts <subject>/<user>              the same for one user, while that user has any
//   meta <name>                          the format; with PostgreSQL also the store's id, its writer, and its source if migrated
//   meta work                            the id that its commands and jobs carry: see queue/ownership.ts
//   meta accepted <id>                   empty: it has applied the first command with this id
//   log <number>                         with PostgreSQL, recent writes: see cluster/change-log.ts

import { createHash } from 'node:crypto'

import type { FeedId } from '../feed-id.ts'
import type { Range } from './store.ts'

export const activityKey = (id: string): string => `activity ${id}`
export const intentsKey = (id: string): string => `intents ${id}`

export const postedMembershipKey = (id: string, feed: FeedId): string =>
  `place ${id} posted ${feed}`
export const sentMembershipKey = (id: string, feed: FeedId): string => `place ${id} sent ${feed}`
export const postedMemberships = (id: string): string => `place ${id} posted `
export const sentMemberships = (id: string): string => `place ${id} sent `
export const feedOfMembership = (key: string): FeedId =>
  key.slice(key.lastIndexOf(' ') + 1) as FeedId

export const POSTED = 'posted '
export const postedTo = (feed: FeedId): string => `${POSTED}${feed} `
export const TIMELINES = 'timeline '
export const timelineOf = (feed: FeedId): string => `${TIMELINES}${feed} `
/** Takes the place of the origin in the timeline key of an activity that did not come from a followed feed. */
export const SENT = '>'
/** Marks an activity of a followed feed as removed. It sorts after every origin, so a backward read meets it first. */
export const HIDDEN = '~'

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

export const STORE_ID = /^[\da-f]{16}$/
export const acceptedKey = (store: string): string => `meta accepted ${store}`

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

/** The range of keys that start with `prefix` and sort after `prefix + after`. */
export function within(prefix: string, limit: number, after = ''): Range {
  const last = prefix.length - 1
  const next = String.fromCodePoint(prefix.codePointAt(last)! + 1)
  return { after: prefix + after, before: prefix.slice(0, last) + next, limit }
}
