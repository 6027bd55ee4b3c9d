// Derives what the targets of an activity hold. A target of `to` holds it as its own, for as long as the first feed
// does, and passes it to its followers. A target of `add_to_many` only shows it.

import { actorChanges } from '../activity/actors.ts'
import { gone, textOf } from '../activity/content.ts'
import { addedAt, MAX_POSTED, originOf, removedAt, stampOf, wasThere } from '../activity/place.ts'
import { detailsFor } from '../aggregate/details.ts'
import type { JobOf } from '../commands/command.ts'
import {
  activityKey,
  feedOfPlace,
  postedPlaces,
  postedTo,
  SENT,
  sentPlaces,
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
    store.range(within(postedPlaces(id), MAX_POSTED)),
    store.range(within(sentPlaces(id), feedsPerJob, after)),
  ])
  const isLast = sent.length < feedsPerJob
  if (!isLast) rest.push({ ...job, after: feedOfPlace(sent.at(-1)![0]) })
  const homes = new Map<string, string>(posted.map(([key, place]) => [feedOfPlace(key), place]))
  const text = textOf(content)
  const changes: Change[] = []
  let isAnywhere = posted.some(([, place]) => addedAt(place) !== undefined)
  for (const [key, place] of sent) {
    const feed = feedOfPlace(key)
    const since = addedAt(place)
    const origin = since === undefined ? '' : originOf(place)
    const home = homes.get(origin)
    const isThere = since !== undefined && (origin === '' || (addedAt(home) ?? '~') <= since)
    const details = isThere ? detailsFor(groups, text, since)(feed) : undefined
    isAnywhere ||= isThere
    changes.push([`${timelineOf(feed)}${id} ${SENT}`, origin === '' ? details : undefined])
    // The command that removed it from this feed has done the rest.
    if (since === undefined) continue
    const isNews = at !== undefined && at === (isThere ? since : stampOf(home ?? ''))
    if (origin === '' && isNews) updates?.note(feed, id, true, { at })
    // A copy from `add_to_many` may have replaced one from `to`, but only if there is a first feed.
    if (homes.size === 0 || addedAt(homes.get(feed)) !== undefined) continue
    changes.push([postedTo(feed) + id, isThere && origin !== '' ? since + details : undefined])
    const cause = isNews && origin !== '' && { at, ...(foreignId !== undefined && { foreignId }) }
    rest.push({ v: 1, op: 'readers', feed, id, ...cause })
  }
  const places = [...posted, ...sent].map(([, place]) => place)
  if (after === undefined && isLast && !isAnywhere && places.some(wasThere)) {
    const goneAt = places.map((place) => removedAt(place) ?? '').toSorted()
    const left = gone(content, goneAt.at(-1) ?? '')
    changes.push([activityKey(id), left], ...actorChanges(id, text, textOf(left)))
  }
  return changes
}
