import { randomUUID } from 'node:crypto'

import type { Route } from '@tsq/daemon'
import { isObject } from '@tsq/protocol'

import { describe, optionalText } from '../../activity/activity.ts'
import { refuse } from '../../feed-error.ts'
import { type Data, ENTRY_ID, isLive, readRecords, type Values } from '../../records/record.ts'
import { entryView, splitEntryName } from '../../records/views.ts'
import { batchOf, bodyOf, fieldsOf, listOf } from '../body.ts'
import { type Call, type Context, type Endpoint, route, withoutBraces } from '../route.ts'
import {
  checkOwnedBy,
  create,
  createOne,
  MAX_BATCH,
  remove,
  removeOne,
  requireData,
  requireName,
  requireRecord,
  update,
} from './writing.ts'

export function collectionRoutes(context: Context): Route[] {
  const one = { path: 'collections/:collection/:id/' }
  const many = { path: 'collections/', isServerOnly: true, allowsBacklog: true }
  const endpoints: Omit<Endpoint, 'resource'>[] = [
    { method: 'POST', path: 'collections/:collection/', allowsBacklog: true, handle: add },
    { ...one, method: 'GET', handle: read },
    { ...one, method: 'PUT', handle: replace },
    { ...one, method: 'DELETE', handle: drop },
    { ...many, method: 'POST', handle: upsert },
    { ...many, method: 'GET', parameters: ['foreign_ids'], handle: select },
    { ...many, method: 'DELETE', parameters: ['collection_name', 'ids'], handle: dropMany },
  ]
  return endpoints.map((endpoint) => route(context, { ...endpoint, resource: 'collections' }))
}

/** `collection:id` */
export function nameOf(collection: unknown, id: unknown): string {
  return `${requireName(collection, 'collection name')}:${requireName(id, 'entry id', ENTRY_ID)}`
}

function nameIn({ request: { params } }: Call): string {
  return nameOf(params['collection'], params['id'])
}

function dataOf({ limits }: Context, given: unknown): Data {
  const data = requireData(given, limits)
  return Object.keys(data).length === 0 ? refuse('data must not be empty') : data
}

/** The owner that the body names. A user cannot name another. */
function ownerIn(body: Record<string, unknown>, user: string | undefined): string | undefined {
  const given = optionalText(body, 'user_id')
  if (given === undefined) return undefined
  const owner = requireName(given, 'user_id')
  checkOwnedBy(user, owner, `the entries of ${owner}`)
  return owner
}

async function add(context: Context, { request, user }: Call): Promise<string> {
  const body = fieldsOf(bodyOf(request), ['id', 'data', 'user_id'])
  const name = nameOf(request.params['collection'], optionalText(body, 'id') ?? randomUUID())
  const owner = ownerIn(body, user) ?? user
  const value = { data: dataOf(context, body['data']), ...(owner !== undefined && { owner }) }
  return withoutBraces(
    JSON.stringify(entryView(name, await createOne(context, 'entry', name, value))),
  )
}

async function read(context: Context, call: Call): Promise<string> {
  const name = nameIn(call)
  return withoutBraces(JSON.stringify(entryView(name, await requireRecord(context, 'entry', name))))
}

async function replace(context: Context, call: Call): Promise<string> {
  const name = nameIn(call)
  const body = fieldsOf(bodyOf(call.request), ['id', 'data', 'user_id'])
  const { id } = splitEntryName(name)
  if ((optionalText(body, 'id') ?? id) !== id) refuse('the id of an entry cannot be changed')
  const old = await requireRecord(context, 'entry', name)
  checkOwnedBy(call.user, old.value.owner, `entry ${name}`)
  const owner = ownerIn(body, call.user)
  const value = {
    ...old.value,
    data: dataOf(context, body['data']),
    ...(owner !== undefined && { owner }),
  }
  return withoutBraces(
    JSON.stringify(entryView(name, await update(context, 'entry', name, old, value))),
  )
}

async function drop(context: Context, call: Call): Promise<string> {
  const name = nameIn(call)
  const old = await requireRecord(context, 'entry', name)
  checkOwnedBy(call.user, old.value.owner, `entry ${name}`)
  await removeOne(context, 'entry', name, old)
  return ''
}

/** The whole entry is the data, with its `id`. A `user_id` in it names the owner. */
async function upsert(context: Context, { request }: Call): Promise<string> {
  const { data: collections } = fieldsOf(bodyOf(request), ['data'])
  if (!isObject(collections))
    refuse('data must be an object with a list of entries for each collection')
  const entries = Object.entries(collections).flatMap(([collection, list]) =>
    batchOf(list, 'entries', MAX_BATCH, (entry): [string, Values['entry']] => {
      if (!isObject(entry)) refuse(`an entry must be an object, not ${describe(entry)}`)
      const { id, ...fields } = entry
      const owner = optionalText(fields, 'user_id')
      const data = { id, ...requireData(fields, context.limits) }
      return [nameOf(collection, id), { data, ...(owner !== undefined && { owner }) }]
    }),
  )
  listOf(entries, 'entries', MAX_BATCH)
  await create(context, 'entry', new Map(entries), 'replace')
  return `"data":${JSON.stringify(collections)}`
}

async function select({ store }: Context, { params }: Call): Promise<string> {
  const names = listOf(params.list('foreign_ids'), 'foreign_ids', MAX_BATCH).map((given) => {
    const { collection, id } = splitEntryName(String(given))
    return nameOf(collection, id)
  })
  if (names.length === 0) refuse('foreign_ids is required')
  const records = await readRecords(store, 'entry', names)
  const views = records.flatMap((record, at) =>
    isLive(record) ? [entryView(names[at]!, record)] : [],
  )
  return `"response":{"data":${JSON.stringify(views)}}`
}

async function dropMany(context: Context, { params }: Call): Promise<string> {
  const ids = listOf(params.list('ids'), 'ids', MAX_BATCH)
  if (ids.length === 0) refuse('ids is required')
  await remove(
    context,
    'entry',
    ids.map((id) => nameOf(params.text('collection_name'), id)),
  )
  return ''
}
