// Lists, returns and drops the dead letters of a channel.

import { deadTopicName, expectedWhere, parseFailure, parseWhere } from '@tsq/broker'
import { httpAddressOf } from '@tsq/admin'
import type { Admin, DeadLetter } from '@tsq/admin/api'
import { groupDeadLetters, type LettersOnNode, settlingDead } from '@tsq/admin/changes'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { messageOf, orAbsent } from '../../actions/cluster-admin.ts'
import { type Plan, planOf } from '../../actions/plan.ts'
import type { DeadChoice, DeadLetters, DeadRequest, PeekedMessage } from '../../api.ts'
import type { DeadGroupList } from '../../queue-api.ts'
import { withKind } from '../../sampler/queues.ts'
import { readRoute } from '../api-route.ts'
import { changeRoutes } from '../change-route.ts'
import { channelIn, integerParam, strictBody, topicIn } from '../params.ts'
import { checkAbsence } from '../queues/absence.ts'
import { publishIdIn, textIn } from './cancel-routes.ts'
import { losslessReply } from './peek-routes.ts'
import type { WriteContext } from '../context.ts'

const BODY_BYTES = 16 * 1024
const MAX_SELECTED = 100
/** A request starts no batch after this time, so that the web UI can show progress. */
const MAX_MS = 10_000

export function deadRoutes(context: WriteContext): Route[] {
  const { admin, gatekeeper } = context
  return [
    // Viewers may not see message bodies.
    readRoute(gatekeeper, '/api/dead', 'operator', (request) =>
      show(admin, request).then(losslessReply),
    ),
    readRoute(gatekeeper, '/api/dead/groups', 'operator', (request) =>
      group(admin, request).catch(checkAbsence(context)),
    ),
    ...changeRoutes(context, { method: 'POST', path: '/api/dead', role: 'operator' }, (request) =>
      settling(context, request),
    ),
  ]
}

async function show(admin: Admin, request: HttpRequest): Promise<DeadLetters> {
  const { query } = request
  const topic = topicIn(query.get('topic'))
  const channel = channelIn(query.get('channel'))
  const limit = integerParam(request, 'limit', { min: 1, max: 100, default: 50 })
  const filter = filterIn({
    why: query.get('why') || undefined,
    where: query.get('where') || undefined,
  })
  const result = await orAbsent(
    admin.listDeadLetters(topic, channel, { ...filter, limit, maxBytes: BODY_BYTES }),
  )
  return {
    topic: deadTopicName(topic, channel) ?? null,
    count: result.nodes.reduce((sum, { count }) => sum + count, 0),
    messages: result.nodes
      .flatMap(({ letters }) => letters)
      .toSorted((a, b) => Number(a.timestampNs) - Number(b.timestampNs))
      .slice(0, limit)
      .map(asMessage),
    // Not every node of the topic has the channel.
    message: messageOf({ ...result, absent: [] }),
  }
}

async function group(admin: Admin, { query }: HttpRequest): Promise<DeadGroupList> {
  const { where } = filterIn({ where: query.get('where') || undefined })
  const topic = topicIn(query.get('topic'))
  const result = await groupDeadLetters(admin, topic, channelIn(query.get('channel')), where)
  const { groups, count, complete } = result
  return { groups, count, complete, message: messageOf({ ...result, absent: [] }) }
}

function asMessage({ timestampNs, body, bodyBytes, ...rest }: DeadLetter): PeekedMessage {
  return {
    ...rest,
    timestamp_ns: timestampNs,
    state: 'waiting',
    body_base64: body.toString('base64'),
    body_bytes: bodyBytes,
    truncated: body.length < bodyBytes,
  }
}

/** @throws {HttpError} 400 `INVALID_ARG_…` */
export function filterIn({ why, where }: Readonly<Record<string, unknown>>): DeadChoice {
  const isFailure = typeof why === 'string' && parseFailure(why) !== undefined
  if (why !== undefined && !isFailure) throw new HttpError(400, 'INVALID_ARG_WHY')
  const isWhere = typeof where === 'string' && parseWhere(where) !== undefined
  if (where !== undefined && !isWhere) {
    const detail = `where must be ${expectedWhere(typeof where === 'string' ? where : '')}`
    throw new HttpError(400, 'INVALID_ARG_WHERE', {}, detail)
  }
  return { ...(isFailure ? { why } : {}), ...(isWhere ? { where } : {}) }
}

function settling(context: WriteContext, request: HttpRequest): Plan {
  const { admin, sampler } = context
  const json = strictBody(request, [
    'action',
    'topic',
    'channel',
    'why',
    'where',
    'publish_id',
    'error',
    'letters',
    'limit',
  ])
  const verb = json['action']
  if (verb !== 'return' && verb !== 'drop') throw new HttpError(400, 'INVALID_ACTION')
  const topic = topicIn(json['topic'])
  const channel = channelIn(json['channel'])
  const filter = filterIn(json)
  const publishId =
    json['publish_id'] === undefined ? undefined : publishIdIn('publish_id', json['publish_id'])
  const letters = lettersIn(json['letters'])
  const limit = limitIn(json)
  const error = json['error'] === undefined ? undefined : textIn('error', json['error'])
  if (error !== undefined && (letters ?? publishId ?? filter.why) !== undefined)
    throw new HttpError(
      400,
      'UNSUPPORTED_ARG',
      {},
      'error can be combined only with where and limit',
    )
  const selectors = [
    filter.why,
    filter.where,
    publishId,
    error,
    ...(letters ?? []).map(({ id }) => id),
    limit && `limit ${limit}`,
  ]
  const detail = selectors.filter(Boolean).join(' ') || 'all'
  const selection = { ...filter, publishId, error, limit, timeLimitMs: MAX_MS }
  const change = settlingDead(admin, verb, withKind(sampler, { topic, channel }), {
    ...selection,
    letters: letters && byNode(letters),
  })
  const plan = planOf({ name: `${verb}_dead`, topic, channel, detail, isPrivate: true }, change, {
    counts: ({ count }) => ({ count }),
    amend: (done, { left }) => ({ ...done, fields: { left } }),
  })
  return {
    ...plan,
    preview: () => checkNodes(context, topic, letters).then(() => plan.preview()),
    apply: async () => {
      await checkNodes(context, topic, letters)
      return { fields: { left: 0 }, ...(await plan.apply()) }
    },
  }
}

function byNode(letters: NonNullable<DeadRequest['letters']>): LettersOnNode[] {
  return [...new Set(letters.map(({ node }) => node))].map((node) => ({
    node,
    ids: letters.filter((one) => one.node === node).map(({ id }) => id),
  }))
}

/** Checks all nodes first, so that a request with one wrong address changes nothing. */
async function checkNodes(
  { cluster }: WriteContext,
  topic: string,
  letters: DeadRequest['letters'],
): Promise<void> {
  if (letters === undefined) return
  const known = new Set((await cluster.topicNodes(topic)).value.map(httpAddressOf))
  if (!letters.every(({ node }) => known.has(node))) throw new HttpError(404, 'NODE_NOT_FOUND')
}

function limitIn({ limit, letters }: Readonly<Record<string, unknown>>): number | undefined {
  if (limit === undefined) return undefined
  if (Number.isSafeInteger(limit) && Number(limit) > 0 && letters === undefined)
    return Number(limit)
  throw new HttpError(
    400,
    'INVALID_ARG_LIMIT',
    {},
    'limit must be a positive integer, and cannot be combined with letters',
  )
}

/** @throws {HttpError} 400 `INVALID_LETTERS` */
function lettersIn(list: unknown): DeadRequest['letters'] {
  if (list === undefined) return undefined
  if (!Array.isArray(list) || list.length === 0 || list.length > MAX_SELECTED) {
    throw new HttpError(400, 'INVALID_LETTERS')
  }
  return list.map((value: unknown) => {
    const { node, id } = (value ?? {}) as { readonly node?: unknown; readonly id?: unknown }
    if (typeof node === 'string' && typeof id === 'string' && /^[0-9a-f]{16}$/.test(id)) {
      return { node, id }
    }
    throw new HttpError(400, 'INVALID_LETTERS')
  })
}
