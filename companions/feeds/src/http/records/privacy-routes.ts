// Finds and deletes a user's data.

import type { Route } from '@tsq/daemon'

import { parseTargets } from '../../activity/activity.ts'
import { actorOf } from '../../activity/actors.ts'
import type { CommandBody } from '../../commands/command.ts'
import { refuse } from '../../feed-error.ts'
import { allBy, listPrefix, parseListed, softDeletedBy } from '../../records/reaction.ts'
import { NAME } from '../../records/record.ts'
import { activitiesBy, within } from '../../store/keys.ts'
import { scan, type StoreReads } from '../../store/store.ts'
import { readTexts } from '../../timelines/timeline.ts'
import { batchOf, bodyOf, fieldsOf, flagOf, listOf } from '../body.ts'
import { requireId } from '../feeds/feed-routes.ts'
import { type Call, type Context, route } from '../route.ts'
import { MAX_BATCH, remove, requireName, softDelete } from './writing.ts'

/** Activities, and reactions, in one export. */
const MAX_EXPORTED = 1_000_000

export function privacyRoutes(context: Context): Route[] {
  const common = { resource: 'data_privacy', isServerOnly: true } as const
  // Java's client reports success whatever the response is.
  const deletion = { ...common, method: 'POST', logsRefusals: true, allowsBacklog: true } as const
  return [
    route(context, {
      ...deletion,
      path: 'data_privacy/delete_activities/',
      handle: deleteActivities,
    }),
    route(context, {
      ...deletion,
      path: 'data_privacy/delete_reactions/',
      handle: deleteReactions,
    }),
    route(context, {
      ...common,
      method: 'GET',
      path: 'data_privacy/export_ids/:id/',
      handle: exportIds,
    }),
  ]
}

/** The store knows every feed that has an activity, so `remove_from_feeds` adds nothing. */
async function deleteActivities({ queue, limits }: Context, { request }: Call): Promise<string> {
  const { activities } = fieldsOf(bodyOf(request), ['activities'])
  const commands = batchOf(
    activities,
    'activities',
    limits.activitiesPerAdd,
    (given): CommandBody => {
      const one = fieldsOf(given, ['id', 'remove_from_feeds'], 'an activity')
      parseTargets(one['remove_from_feeds'], limits.feedsPerAdd, 'remove_from_feeds')
      return { op: 'erase', id: requireId(one['id'], 'activity id') }
    },
  )
  await queue.admit(commands)
  await queue.apply(commands)
  return ''
}

async function deleteReactions(context: Context, { request }: Call): Promise<string> {
  const body = fieldsOf(bodyOf(request), ['ids', 'soft_delete'])
  const ids = listOf(body['ids'], 'ids', MAX_BATCH).map((id) => requireName(id, 'reaction id'))
  await (flagOf(body, 'soft_delete') ? softDelete(context, ids) : remove(context, 'reaction', ids))
  return ''
}

async function exportIds({ store }: Context, { request }: Call): Promise<string> {
  const { id: user = '' } = request.params
  const activities = await collect(activitiesOf(store, user), 'activities')
  const reactions = await collect(reactionsOf(store, user), 'reactions')
  const fields = {
    user_id: user,
    activity_count: activities.length,
    activity_ids: activities.toSorted(),
    reaction_count: reactions.length,
    reaction_ids: reactions,
  }
  return `"export":${JSON.stringify(fields)}`
}

async function collect(chunks: AsyncIterable<string[]>, what: string): Promise<string[]> {
  const ids: string[] = []
  for await (const chunk of chunks) {
    ids.push(...chunk)
    if (ids.length > MAX_EXPORTED)
      refuse(`too many ${what} to export, the limit is ${MAX_EXPORTED}`)
  }
  return ids
}

async function* activitiesOf(store: StoreReads, user: string): AsyncGenerator<string[]> {
  for (const actor of [user, `SU:${user}`, `user:${user}`, `User:${user}`]) {
    const prefix = activitiesBy(actor)
    for await (const entries of scan(store, within(prefix, 0))) {
      const ids = entries.map(([key]) => key.slice(prefix.length))
      const texts = await readTexts(store, ids)
      yield ids.filter((_, at) => actorOf(texts[at]) === actor)
    }
  }
}

async function* reactionsOf(store: StoreReads, user: string): AsyncGenerator<string[]> {
  if (!NAME.test(user)) return
  for (const owner of [allBy(user), softDeletedBy(user)]) {
    for await (const entries of scan(store, within(listPrefix(owner), 0))) {
      yield entries.map(([, value]) => parseListed(value).id)
    }
  }
}
