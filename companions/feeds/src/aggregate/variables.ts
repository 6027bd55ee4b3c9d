// The variables of an aggregation format: the fields of the activity, and the feed that it is added to.

import { isObject } from '@tsq/protocol'

import { type Activity, STANDARD_FIELDS } from '../activity/activity.ts'
import { type FeedId, slugOf, userOf } from '../feed-id.ts'

export interface Scope {
  readonly activity: Activity
  readonly feed: FeedId
}

/** Stream's newer API calls verb and actor `type` and `user`. */
const FIELD_ALIASES: ReadonlyMap<string, string> = new Map([
  ['type', 'verb'],
  ['user', 'actor'],
])
/** Stream's own verbs are objects. Both fields are the verb here. */
const VERB_FIELDS: ReadonlySet<string> = new Set(['id', 'infinitive'])
const FEED_FIELDS: ReadonlyMap<string, (feed: FeedId) => string> = new Map([
  ['group', slugOf],
  ['user_id', userOf],
  ['id', (feed: FeedId): string => feed],
])

/** A custom field of the activity takes precedence over the feed's. */
export function valueOf({ activity, feed }: Scope, path: readonly string[]): unknown {
  return fieldOf(activity, path) ?? feedFieldOf(path)?.(feed)
}

export function readsFeed(path: readonly string[]): boolean {
  return feedFieldOf(path) !== undefined
}

/** Explains why a variable has no value; undefined if it can have one. */
export function variableProblem(path: readonly string[]): string | undefined {
  const [first = '', ...rest] = path
  if (first === 'origin') return 'is always empty'
  if (first === 'feed' && !readsFeed(path)) {
    const known = [...FEED_FIELDS.keys()].map((name) => `feed.${name}`).join(', ')
    return `is empty unless activities have such a custom field; the feed's variables are ${known}`
  }
  const inner = first === 'verb' ? rest.filter((name) => !VERB_FIELDS.has(name)) : rest
  if (!STANDARD_FIELDS.has(first) || inner.length === 0) return undefined
  return `is always empty, because ${first} has no fields`
}

function feedFieldOf(path: readonly string[]): ((feed: FeedId) => string) | undefined {
  return path.length === 2 && path[0] === 'feed' ? FEED_FIELDS.get(path[1]!) : undefined
}

function fieldOf(activity: Activity, path: readonly string[]): unknown {
  let value: unknown = activity
  for (const name of path) {
    if (value === activity.verb && VERB_FIELDS.has(name)) continue
    const alias =
      value === activity && !Object.hasOwn(activity, name) ? FIELD_ALIASES.get(name) : undefined
    const inner = alias ?? name
    value = isObject(value) && Object.hasOwn(value, inner) ? value[inner] : undefined
  }
  return value
}
