import type { Route } from '@tsq/daemon'

import { refuse } from '../../feed-error.ts'
import { parseFeedId } from '../../feed-id.ts'
import { countFollowers, countFollowing } from '../../follows/follow.ts'
import { isLive, readRecords, type Values } from '../../records/record.ts'
import { userView } from '../../records/views.ts'
import { batchOf, bodyOf, fieldsOf, flagOf, listOf } from '../body.ts'
import { type Call, type Context, type Endpoint, route, withoutBraces } from '../route.ts'
import {
  checkOwnedBy,
  create,
  createOne,
  MAX_BATCH,
  remove,
  requireData,
  requireName,
  requireRecord,
  update,
} from './writing.ts'

export function userRoutes(context: Context): Route[] {
  const one = { path: 'user/:id/' }
  const many = { path: 'users/', isServerOnly: true, allowsBacklog: true }
  const endpoints: Omit<Endpoint, 'resource'>[] = [
    {
      method: 'POST',
      path: 'user/',
      parameters: ['get_or_create'],
      allowsBacklog: true,
      handle: add,
    },
    { ...one, method: 'GET', parameters: ['with_follow_counts'], handle: read },
    { ...one, method: 'PUT', handle: replace },
    { ...one, method: 'DELETE', handle: drop },
    { ...many, method: 'POST', handle: addMany },
    { ...many, method: 'GET', parameters: ['ids'], handle: readMany },
    { ...many, method: 'DELETE', parameters: ['ids'], handle: dropMany },
  ]
  return endpoints.map((endpoint) => route(context, { ...endpoint, resource: 'users' }))
}

function parseUser({ limits }: Context, given: unknown): [id: string, value: Values['user']] {
  // .NET sends the times back with a user that it has read. They cannot be set.
  const { id, data } = fieldsOf(given, ['id', 'data', 'created_at', 'updated_at'], 'a user')
  return [requireName(id, 'user id'), { data: requireData(data, limits) }]
}

function idIn({ request }: Call): string {
  return requireName(request.params['id'], 'user id')
}

function idsIn({ params }: Call): string[] {
  const ids = listOf(params.list('ids'), 'ids', MAX_BATCH).map((id) => requireName(id, 'user id'))
  return ids.length === 0 ? refuse('ids is required') : [...new Set(ids)]
}

async function add(context: Context, { request, params, user }: Call): Promise<string> {
  const [id, value] = parseUser(context, bodyOf(request))
  checkOwnedBy(user, id, `user ${id}`)
  const record = params.flag('get_or_create')
    ? (await create(context, 'user', new Map([[id, value]]), 'keep'))[0]!.record
    : await createOne(context, 'user', id, value)
  return withoutBraces(JSON.stringify(userView(id, record)))
}

async function read(context: Context, call: Call): Promise<string> {
  const id = idIn(call)
  const view = userView(id, await requireRecord(context, 'user', id))
  const counts = call.params.flag('with_follow_counts') && (await followCounts(context, id))
  return withoutBraces(JSON.stringify({ ...view, ...counts }))
}

/** Only follows from `timeline` to `user` feeds count. */
async function followCounts({ store }: Context, id: string): Promise<object> {
  const [posts, timeline] = [parseFeedId(`user:${id}`), parseFeedId(`timeline:${id}`)]
  return {
    followers_count: posts === undefined ? 0 : await countFollowers(store, posts, ['timeline']),
    following_count: timeline === undefined ? 0 : await countFollowing(store, timeline, ['user']),
  }
}

async function replace(context: Context, call: Call): Promise<string> {
  const id = idIn(call)
  checkOwnedBy(call.user, id, `user ${id}`)
  const body = fieldsOf(bodyOf(call.request), ['id', 'data'])
  const [givenId, value] = parseUser(context, { id, ...body })
  if (givenId !== id) refuse('the id of a user cannot be changed')
  const record = await update(context, 'user', id, await requireRecord(context, 'user', id), value)
  return withoutBraces(JSON.stringify(userView(id, record)))
}

async function drop(context: Context, call: Call): Promise<string> {
  const id = idIn(call)
  checkOwnedBy(call.user, id, `user ${id}`)
  await requireRecord(context, 'user', id)
  await remove(context, 'user', [id])
  return ''
}

async function addMany(context: Context, { request }: Call): Promise<string> {
  const body = fieldsOf(bodyOf(request), ['users', 'override'])
  const users = new Map(
    batchOf(body['users'], 'users', MAX_BATCH, (one) => parseUser(context, one)),
  )
  const written = await create(
    context,
    'user',
    users,
    flagOf(body, 'override') ? 'replace' : 'keep',
  )
  const views = [...users.keys()].flatMap((id, at) => {
    const { record, isWritten } = written[at]!
    return isWritten ? [userView(id, record)] : []
  })
  return `"created_users":${JSON.stringify(views)}`
}

async function readMany({ store }: Context, call: Call): Promise<string> {
  const ids = idsIn(call)
  const records = await readRecords(store, 'user', ids)
  const views = records.flatMap((record, at) =>
    isLive(record) ? [userView(ids[at]!, record)] : [],
  )
  return `"users":${JSON.stringify(views)}`
}

async function dropMany(context: Context, call: Call): Promise<string> {
  return `"deleted_user_ids":${JSON.stringify(await remove(context, 'user', idsIn(call)))}`
}
