import { randomUUID } from 'node:crypto'

import type { Route } from '@tsq/daemon'

import {
  checkSize,
  describe,
  optionalText,
  STANDARD_FIELDS,
  parseTargets,
} from '../../activity/activity.ts'
import { REFERENCES_ONLY } from '../../enrich/enrichment.ts'
import { notFound, refuse } from '../../feed-error.ts'
import {
  KIND,
  MAX_DEPTH,
  MAX_KINDS,
  MAX_TARGETS,
  type Reaction,
  readCounts,
  subjectOf,
} from '../../records/reaction.ts'
import { type LiveRecord, readRecord } from '../../records/record.ts'
import { checkTargets } from '../access.ts'
import { bodyOf, fieldsOf } from '../body.ts'
import { requireId } from '../feeds/feed-routes.ts'
import { checkReferences, readableReactions } from '../readable.ts'
import { type Call, type Context, type Endpoint, recheck, route, withoutBraces } from '../route.ts'
import {
  checkOwnedBy,
  createOne,
  removeOne,
  requireData,
  requireName,
  requireRecord,
  update,
} from './writing.ts'

const CONTENT_FIELDS = ['data', 'target_feeds', 'target_feeds_extra_data']
export const REACTION_FIELDS = ['id', 'kind', 'activity_id', 'parent', 'user_id', ...CONTENT_FIELDS]

/** Adds, reads, changes and deletes single reactions. */
export function reactionRoutes(context: Context): Route[] {
  const path = 'reaction/:id/'
  const endpoints: Omit<Endpoint, 'resource'>[] = [
    { method: 'POST', path: 'reaction/', allowsBacklog: true, handle: add },
    { method: 'GET', path, handle: read },
    { method: 'PUT', path, handle: replace },
    { method: 'DELETE', path, parameters: ['soft', 'user_id'], handle: drop },
    {
      method: 'PUT',
      path: `${path}restore/`,
      parameters: ['user_id'],
      handle: restore,
    },
  ]
  return endpoints.map((endpoint) => route(context, { ...endpoint, resource: 'reactions' }))
}

/** @throws {FeedError} `InputException` */
export function requireKind(given: unknown): string {
  if (typeof given === 'string' && KIND.test(given)) return given
  return refuse(`invalid kind ${describe(given)}: expected 1 to 64 characters without commas`)
}

async function respond(
  { enricher }: Context,
  id: string,
  record: LiveRecord<Reaction>,
): Promise<string> {
  return withoutBraces(await enricher.reaction(id, record, REFERENCES_ONLY))
}

/** The extra data is for the target feeds, so only its author gets it back. */
async function respondToWrite(
  context: Context,
  id: string,
  record: LiveRecord<Reaction>,
): Promise<string> {
  const { extra } = record.value
  const fields = await respond(context, id, record)
  if (Object.keys(extra).length === 0) return fields
  return `${fields},"target_feeds_extra_data":${JSON.stringify(extra)}`
}

function contentOf(
  { limits, groups }: Context,
  user: string | undefined,
  body: Record<string, unknown>,
): Pick<Reaction, 'data' | 'targets' | 'extra'> {
  const targets = parseTargets(body['target_feeds'], MAX_TARGETS, 'target_feeds')
  checkTargets(groups, user, targets)
  const extra = requireData(body['target_feeds_extra_data'], limits, 'target_feeds_extra_data')
  checkSize(extra, limits)
  const reserved = Object.keys(extra).find(
    (name) => STANDARD_FIELDS.has(name) || name === 'reaction',
  )
  if (reserved !== undefined) refuse(`target_feeds_extra_data cannot set ${reserved}`)
  return { data: requireData(body['data'], limits), targets, extra }
}

async function add(context: Context, { request, user }: Call): Promise<string> {
  const body = fieldsOf(bodyOf(request), REACTION_FIELDS)
  const id = requireName(optionalText(body, 'id') ?? randomUUID(), 'reaction id')
  const reaction = await recheck(context, () => checkNew(context, user, body))
  return respondToWrite(context, id, await createOne(context, 'reaction', id, reaction))
}

async function checkNew(
  context: Context,
  user: string | undefined,
  body: Record<string, unknown>,
): Promise<Reaction> {
  const parentId = optionalText(body, 'parent')
  const record = parentId && (await readRecord(context.store, 'reaction', parentId))
  const parent = record && record.value?.isSoftDeleted !== true ? record.value : undefined
  const reaction = parseReaction(context, user, body, parent)
  await checkReferences(context, user, [`SA:${reaction.activityId}`, reaction.extra])
  checkKinds(await readCounts(context.store, subjectOf(reaction)), reaction.kind)
  return reaction
}

/**
 * @param parent the reaction that the body names as its parent, if it exists
 * @throws {FeedError} `InputException`, `NotAllowedException`
 */
export function parseReaction(
  context: Context,
  user: string | undefined,
  body: Record<string, unknown>,
  parent: Reaction | undefined,
): Reaction {
  const userId = requireName(optionalText(body, 'user_id') ?? user, 'user_id')
  checkOwnedBy(user, userId, `the reactions of ${userId}`)
  return {
    kind: requireKind(body['kind']),
    userId,
    ...positionOf(body, parent),
    ...contentOf(context, user, body),
  }
}

/** @throws {FeedError} `InputException` if a subject with these counts has no room for the kind */
export function checkKinds(counts: ReadonlyMap<string, number>, kind: string): void {
  if (!counts.has(kind) && counts.size >= MAX_KINDS) {
    refuse(`too many kinds of reactions to one activity or reaction, the limit is ${MAX_KINDS}`)
  }
}

function positionOf(
  body: Record<string, unknown>,
  found: Reaction | undefined,
): Pick<Reaction, 'activityId' | 'parent' | 'depth'> {
  const [parent, given] = [optionalText(body, 'parent'), optionalText(body, 'activity_id')]
  if (parent === undefined) {
    return {
      activityId: requireId(given ?? refuse('activity_id or parent is required'), 'activity_id'),
      parent: '',
      depth: 1,
    }
  }
  if (found === undefined) refuse(`the parent reaction ${describe(parent)} does not exist`)
  const { activityId, depth } = found
  if (depth >= MAX_DEPTH) refuse(`reactions cannot be nested deeper than ${MAX_DEPTH} levels`)
  if ((given?.toLowerCase() ?? activityId) !== activityId)
    refuse('activity_id differs from that of the parent')
  return { activityId, parent, depth: depth + 1 }
}

function idIn({ request }: Call): string {
  return requireName(request.params['id'], 'reaction id')
}

/** Only servers see a soft-deleted reaction. */
async function read(context: Context, call: Call): Promise<string> {
  const id = idIn(call)
  const record = await requireRecord(context, 'reaction', id)
  const [shown] = await readableReactions(context, call.user, [record])
  if (shown === undefined || (record.value.isSoftDeleted === true && call.user !== undefined))
    notFound(`reaction ${describe(id)}`)
  return respond(context, id, record)
}

/** The reaction, if the caller may change it. A server can name the user that it acts for. */
async function ownReaction(
  context: Context,
  call: Call,
): Promise<[id: string, record: LiveRecord<Reaction>]> {
  const id = idIn(call)
  const record = await requireRecord(context, 'reaction', id)
  checkOwnedBy(call.user ?? call.params.text('user_id'), record.value.userId, `reaction ${id}`)
  return [id, record]
}

async function replace(context: Context, call: Call): Promise<string> {
  const [id, old] = await ownReaction(context, call)
  if (old.value.isSoftDeleted === true) notFound(`reaction ${describe(id)}`)
  const body = fieldsOf(bodyOf(call.request), ['id', ...CONTENT_FIELDS])
  if ((optionalText(body, 'id') ?? id) !== id) refuse('the id of a reaction cannot be changed')
  const content = contentOf(context, call.user, body)
  // Each target feed gets a reference to the activity.
  const activity = content.targets.length > 0 && `SA:${old.value.activityId}`
  await checkReferences(context, call.user, [activity, content.extra])
  return respondToWrite(
    context,
    id,
    await update(context, 'reaction', id, old, { ...old.value, ...content }),
  )
}

async function drop(context: Context, call: Call): Promise<string> {
  const [id, old] = await ownReaction(context, call)
  if (!call.params.flag('soft')) await removeOne(context, 'reaction', id, old)
  else if (old.value.isSoftDeleted === true) notFound(`reaction ${describe(id)}`)
  else await update(context, 'reaction', id, old, { ...old.value, isSoftDeleted: true })
  return ''
}

async function restore(context: Context, call: Call): Promise<string> {
  const [id, old] = await ownReaction(context, call)
  if (old.value.isSoftDeleted !== true) notFound(`soft-deleted reaction ${describe(id)}`)
  return respond(
    context,
    id,
    await update(context, 'reaction', id, old, {
      ...old.value,
      isSoftDeleted: false,
      softDeletedAt: undefined,
    }),
  )
}
