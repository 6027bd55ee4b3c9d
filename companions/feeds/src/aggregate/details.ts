// Aggregated and notification feeds store these details with each entry, so that grouping does not have to read the
// activities. They are appended to the values of the `posted` and `timeline` keys:
//
//   details => LF [ key, actor, verb, stamp ]       the stamp is the time of the addition

import { parseJson } from '@tsq/daemon/json'

import type { Activity } from '../activity/activity.ts'
import { type FeedId, slugOf } from '../feed-id.ts'
import { type Groups, keyIn } from '../groups.ts'
import { readsFeed } from './variables.ts'

export interface Details {
  readonly key: string
  readonly actor: string
  readonly verb: string
  readonly at: string
}

/** Returns a function that encodes an activity's details for a feed. Flat feeds get '', without parsing the activity. */
export function detailsFor(
  groups: Groups,
  text: string | undefined,
  at: string,
): (feed: FeedId) => string {
  const known = new Map<string, string>()
  let activity: Activity | undefined
  return (feed) => {
    const group = groups.of(feed)
    if (group.type === 'flat' || text === undefined) return ''
    const slug = slugOf(feed)
    const found = known.get(slug)
    if (found !== undefined) return found
    activity ??= parseJson(text) as Activity
    const { actor, verb } = activity
    const details = `\n${JSON.stringify([keyIn(group, activity, feed), actor, verb, at])}`
    // Otherwise all feeds of the group have the same key.
    if (!group.template.variables.some(readsFeed)) known.set(slug, details)
    return details
  }
}

export function withoutDetails(value: string): string {
  const end = value.indexOf('\n')
  return end === -1 ? value : value.slice(0, end)
}

export function readDetails(value: string): Details | undefined {
  const end = value.indexOf('\n')
  if (end === -1) return undefined
  const [key, actor, verb, at] = parseJson(value.slice(end)) as [string, string, string, string]
  return { key, actor, verb, at }
}
