import type { Route } from '@tsq/daemon'
import { parseJson } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import {
  type Activity,
  checkChange,
  checkSize,
  describe,
  optionalText,
  parseTargets,
  requireTime,
} from '../../activity/activity.ts'
import { targetChanges, withChanges } from '../../activity/content.ts'
import { activityId } from '../../activity/ids.ts'
import { addedAt } from '../../activity/membership.ts'
import { responseFields } from '../../activity/response-format.ts'
import type { CommandBody, Placement } from '../../commands/command.ts'
import { FeedError, notFound, refuse } from '../../feed-error.ts'
import type { FeedId } from '../../feed-id.ts'
import { postedMembershipKey } from '../../store/keys.ts'
import { readTexts } from '../../timelines/timeline.ts'
import { checkOwner, checkTargets } from '../access.ts'
import { batchOf, bodyOf, fieldsOf, listOf } from '../body.ts'
import { emptyListAsObject } from '../clients/spellings.ts'
import { readable } from '../readable.ts'
import { type Call, type Context, feedIn, recheck, route, withoutBraces } from '../route.ts'
import { parseNow } from './adding.ts'
import { requireId } from './feed-routes.ts'
import { ENRICHMENT_PARAMETERS, enrichmentOf, resultsOf } from './results.ts'

/** Feeds in one message, so that it stays small. */
const FEEDS_PER_COMMAND = 1_000
const CHANGE_FIELDS = ['id', 'foreign_id', 'time', 'set', 'unset']
const TARGET_FIELDS = [
  'id',
  'foreign_id',
  'time',
  'new_targets',
  'added_targets',
  'removed_targets',
]

/** .NET and Java send a feed's read options with a read by id too, where they have no effect. */
const FEED_PARAMETERS = ['limit', 'offset', 'ranking_vars', 'withScoreVars']

/** Reads and changes activities in all their feeds. */
export function activityRoutes(context: Context): Route[] {
  const write = { method: 'POST', resource: 'activities', isServerOnly: true } as const
  return [
    ...['activities/', 'enrich/activities/'].map((path) =>
      route(context, {
        method: 'GET',
        path,
        resource: 'activities',
        parameters: [
          'ids',
          'foreign_ids',
          'timestamps',
          ...ENRICHMENT_PARAMETERS,
          ...FEED_PARAMETERS,
        ],
        handle: readMany,
      }),
    ),
    route(context, { ...write, path: 'activities/', allowsBacklog: true, handle: replace }),
    route(context, { ...write, path: 'activity/', allowsBacklog: true, handle: change }),
    route(context, {
      ...write,
      path: 'feed/add_to_many/',
      resource: 'feed',
      allowsBacklog: true,
      handle: addToMany,
    }),
    route(context, {
      method: 'POST',
      path: 'feed_targets/:slug/:user/activity_to_targets/',
      resource: 'feed_targets',
      allowsBacklog: true,
      handle: send,
    }),
  ]
}

function idOf(given: Record<string, unknown>): string {
  const foreignId = optionalText(given, 'foreign_id') ?? refuse('foreign_id is required')
  return activityId(requireTime(given['time']), foreignId)
}

/** The activity that a change names, by its id or by its foreign id and time. */
function idIn(given: Record<string, unknown>): string {
  return given['id'] ? requireId(given['id'], 'activity id') : idOf(given)
}

/** @throws {FeedError} `DoesNotExistException` */
async function readAll({ store }: Context, ids: readonly string[]): Promise<Activity[]> {
  const texts = await readTexts(store, ids)
  return texts.map((text, at) => parseJson(text ?? notFound(`activity ${ids[at]}`)) as Activity)
}

function responseOf(activity: Activity): object {
  return { ...responseFields(activity), origin: null }
}

async function readMany(context: Context, call: Call): Promise<string> {
  const { params } = call
  const [given, foreignIds, times] = ['ids', 'foreign_ids', 'timestamps'].map((name) =>
    params.list(name),
  ) as [string[], string[], string[]]
  if ((given.length === 0) === (foreignIds.length === 0) || foreignIds.length !== times.length) {
    refuse('give either ids, or foreign_ids with as many timestamps')
  }
  const ids = [
    ...given.map((id) => requireId(id, 'activity id')),
    ...foreignIds.map((foreignId, at) => idOf({ foreign_id: foreignId, time: times[at] })),
  ]
  listOf(ids, 'ids', context.limits.pageSize)
  const results = await resultsOf(
    context,
    (await readable(context, call.user, ids)).map((id) => ({ id })),
    enrichmentOf(call),
  )
  return `"results":[${results.join(',')}]`
}

/** An activity that is in no feed is still stored, and can be read by its id. */
async function replace(context: Context, { request }: Call): Promise<string> {
  const { store, limits, queue } = context
  const { activities } = fieldsOf(bodyOf(request), ['activities'])
  const given = batchOf(activities, 'activities', limits.activitiesPerAdd, (one) => {
    if (!isObject(one)) refuse(`an activity must be an object, not ${describe(one)}`)
    return { fields: one, id: idOf(one), targets: parseNow(context, one).to ?? [] }
  })
  const commands = await recheck(context, async () => {
    const texts = await readTexts(
      store,
      given.map(({ id }) => id),
    )
    return given.map(({ fields, targets }, at): CommandBody => {
      const { to = [] } = JSON.parse(texts[at] ?? '{}') as Partial<Activity>
      if (targets.some((feed) => !to.includes(feed))) {
        refuse(`activities[${at}]: an update cannot add feeds to "to"; use activity_to_targets`)
      }
      // The stored targets stay, and so count towards the size.
      const { to: _stored, ...activity } = parseNow(context, { ...fields, to })
      return { op: 'replace', activity, keepsTargets: true }
    })
  })
  await queue.submit(commands)
  return ''
}

async function change(context: Context, { request }: Call): Promise<string> {
  const { limits, queue } = context
  const body = bodyOf(request)
  const isBatch = isObject(body) && 'changes' in body
  const given = (
    isBatch
      ? listOf(fieldsOf(body, ['changes'])['changes'], 'changes', limits.activitiesPerAdd)
      : [body]
  ).map((one) => fieldsOf(one, CHANGE_FIELDS, 'a change'))
  const ids = given.map(idIn)
  const old = await recheck(context, () => readAll(context, ids))
  const commands = given.map(({ set = {}, unset = [] }, at): CommandBody => {
    const fields = checkChange(emptyListAsObject(set), unset, limits)
    const changes = Object.entries(fields.set).map(([path, value]) => ({ path, value }))
    checkSize(withChanges(old[at]!, changes), limits)
    return { op: 'change', id: ids[at]!, ...fields }
  })
  await queue.submit(commands)
  const results = (await readAll(context, ids)).map(responseOf)
  return isBatch
    ? `"activities":${JSON.stringify(results)}`
    : withoutBraces(JSON.stringify(results[0]))
}

async function addToMany(context: Context, { request }: Call): Promise<string> {
  const { limits, queue } = context
  const body = fieldsOf(bodyOf(request), ['activity', 'feeds'])
  const activity = parseNow(context, body['activity'])
  if (activity.to !== undefined)
    refuse('add_to_many does not support "to"; list the feeds in "feeds"')
  const feeds = parseTargets(body['feeds'], limits.feedsPerAdd, 'feeds')
  if (feeds.length === 0) refuse('feeds must not be empty')
  const commands: CommandBody[] = []
  for (let at = 0; at < feeds.length; at += FEEDS_PER_COMMAND) {
    commands.push({ op: 'add', activity, to: feeds.slice(at, at + FEEDS_PER_COMMAND) })
  }
  await queue.submit(commands)
  return ''
}

/** The change of one activity's targets. */
interface Retargeting {
  readonly added: FeedId[]
  readonly removed: FeedId[]
  readonly to: FeedId[]
  readonly intent: Placement
}

async function send(context: Context, { request, user }: Call): Promise<string> {
  const { limits, queue } = context
  const feed = feedIn(request)
  const body = bodyOf(request)
  const given = listOf(Array.isArray(body) ? body : [body], 'activities', limits.activitiesPerAdd)
  const requests = given.map((one) => fieldsOf(one, TARGET_FIELDS))
  const { old, changes } = await recheck(context, () => planTargets(context, feed, user, requests))
  const commands = changes.flatMap(({ added, removed, intent }, at): CommandBody[] => {
    const { id, foreign_id: foreignId } = old[at]!
    return [
      {
        op: 'send',
        feed,
        id,
        ...(foreignId !== undefined && { foreignId }),
        to: added,
        notTo: removed,
      },
      { op: 'change', id, ...targetChanges(intent.to, intent.notTo), intent },
    ]
  })
  await queue.submit(commands)
  const results = changes.map(({ added, removed, to }, at) => ({
    activity: responseOf({ ...old[at]!, to }),
    added,
    removed,
  }))
  // Go and .NET read the response to a list like that to a single change.
  return withoutBraces(JSON.stringify({ ...results[0], ...(Array.isArray(body) && { results }) }))
}

async function planTargets(
  context: Context,
  feed: FeedId,
  user: string | undefined,
  requests: readonly Record<string, unknown>[],
): Promise<{ old: Activity[]; changes: Retargeting[] }> {
  const { store, groups, limits } = context
  const ids = requests.map(idIn)
  const old = await readAll(context, ids)
  await Promise.all(ids.map((id) => checkOwner(store, user, id)))
  const memberships = await store.get(ids.map((id) => postedMembershipKey(id, feed)))
  // A batch may change one activity several times.
  const latest = new Map<string, readonly FeedId[]>()
  const changes = old.map(({ id, to = [] }, at) => {
    const targets = newTargets(latest.get(id) ?? to, requests[at]!, feed, limits.targets)
    checkTargets(groups, user, targets.added)
    // Targets hold an activity only while the feed that sent it does.
    if (targets.added.length > 0 && addedAt(memberships[at]) === undefined) {
      throw new FeedError(
        'DoesNotExistException',
        `activity ${id} was not added to ${feed}; change its targets through the feed that it was added to`,
      )
    }
    latest.set(id, targets.to)
    return targets
  })
  return { old, changes }
}

function newTargets(
  old: readonly FeedId[],
  given: Record<string, unknown>,
  source: FeedId,
  limit: number,
): Retargeting {
  const list = (name: string): FeedId[] => parseTargets(given[name], limit, name)
  const [added, removed] = [list('added_targets'), list('removed_targets')]
  const [replacement, isPartial] = [list('new_targets'), added.length + removed.length > 0]
  // Java always sends all three lists.
  if (isPartial && replacement.length > 0) {
    refuse('new_targets cannot be combined with added_targets or removed_targets')
  }
  const isReplaced = !isPartial && given['new_targets'] !== undefined
  const wanted = isReplaced
    ? replacement
    : [...old.filter((one) => !removed.includes(one)), ...added]
  const to = [...new Set(wanted)].filter((one) => one !== source)
  if (to.length > limit) refuse(`too many feeds in to: ${to.length}, the limit is ${limit}`)
  const isDropped = (one: FeedId): boolean => !to.includes(one)
  // The targets that stay keep their order.
  const all = [...new Set([...old.filter((one) => !isDropped(one)), ...to])]
  return {
    to,
    added: to.filter((one) => !old.includes(one)),
    removed: old.filter(isDropped),
    intent: isReplaced
      ? { feed: source, to: all }
      : {
          feed: source,
          to: added.filter((one) => one !== source),
          notTo: [...new Set([...old, ...removed])].filter(isDropped),
        },
  }
}
