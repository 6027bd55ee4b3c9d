declare const brand: unique symbol

/** A validated feed id, such as `timeline:eric`. Only {@link parseFeedId} makes one. */
export type FeedId = string & { readonly [brand]: 'FeedId' }

/** The maximum length of the slug, and of the user id. */
export const MAX_NAME_LENGTH = 128

const FEED_ID = new RegExp(`^\\w{1,${MAX_NAME_LENGTH}}:[\\w-]{1,${MAX_NAME_LENGTH}}$`)

/** Parses `slug:user`; undefined if `text` is invalid. */
export function parseFeedId(text: string): FeedId | undefined {
  return FEED_ID.test(text) ? (text as FeedId) : undefined
}

/** The feed's group: the part before the colon. */
export function slugOf(feed: FeedId): string {
  return feed.slice(0, feed.indexOf(':'))
}

/** The feed's owner: the part after the colon. */
export function userOf(feed: FeedId): string {
  return feed.slice(feed.indexOf(':') + 1)
}
