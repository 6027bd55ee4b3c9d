// Derives what the targets of an activity hold. A target of `to` holds it as its own, for as long as the first feed
// does, and passes it to its followers. A target of `add_to_many` only shows it.

import { actorChanges } from '../activity/actors.ts'
import { tombstoned, textOf } from '../activity/content.ts'
import {
  addedAt,
  MAX_POSTED,
  originOf,
  removedAt,
  stampOf,
  wasAddedAndRemoved,
} from '../activity/membership.ts'
import { detailsFor } from '../aggregate/details.ts'
import type { JobOf } from '../commands/command.ts'
import {
  activityKey,
  feedOfMembership,
  postedMemberships,
  postedTo,
  SENT,
  sentMemberships,
  timelineOf,
  within,
} from '../store/keys.ts'
import type { Change } from '../store/store.ts'
import type { Batch } from './to-followers.ts'

export async function toTargets(batch: Batch, job: JobOf<'sent'>): Promise<Change[]> {
  const { store, groups, feedsPerJob, rest, updates } = batch
  const { id, at, foreignId, after } = job
  const [[content], posted, sent] = await Promise.all([
    store.get([activityKey(id)]),
    store.range(within(postedMemberships(id), MAX_POSTED)),
    store.range(within(sentMemberships(id), feedsPerJob, after)),
  ])
  const isLast = sent.length < feedsPerJob
  if (!isLast) rest.push({ ...job, after: feedOfMembership(sent.at(-1)![0]) })
  const sources = new Map<string, string>(
    posted.map(([key, membership]) => [feedOfMembership(key), membership]),
  )
  const text = textOf(content)
  const changes: Change[] = []
  let isAnywhere = posted.some(([, membership]) => addedAt(membership) !== undefined)
  for (const [key, membership] of sent) {
    const feed = feedOfMembership(key)
    const since = addedAt(membership)
    const origin = since === undefined ? '' : originOf(membership)
    const source = sources.get(origin)
    const isPresent = since !== undefined && (origin === '' || (addedAt(source) ?? '~') <= since)
    const details = isPresent ? detailsFor(groups, text, since)(feed) : undefined
    isAnywhere ||= isPresent
    changes.push([`${timelineOf(feed)}${id} ${SENT}`, origin === '' ? details : undefined])
    // The command that removed it from this feed has done the rest.
    if (since === undefined) continue
    const isCause = at !== undefined && at === (isPresent ? since : stampOf(source ?? ''))
    if (origin === '' && isCause) updates?.record(feed, id, true, { at })
    // A copy from `add_to_many` may have replaced one from `to`, but only if there is a first feed.
    if (sources.size === 0 || addedAt(sources.get(feed)) !== undefined) continue
    changes.push([postedTo(feed) + id, isPresent && origin !== '' ? since + details : undefined])
    const cause = isCause && origin !== '' && { at, ...(foreignId !== undefined && { foreignId }) }
    rest.push({ v: 1, op: 'readers', feed, id, ...cause })
  }
  const memberships = [...posted, ...sent].map(([, membership]) => membership)
  if (after === undefined && isLast && !isAnywhere && memberships.some(wasAddedAndRemoved)) {
    const goneAt = memberships.map((membership) => removedAt(membership) ?? '').toSorted()
    const left = tombstoned(content, goneAt.at(-1) ?? '')
    changes.push([activityKey(id), left], ...actorChanges(id, text, textOf(left)))
  }
  return changes
}
