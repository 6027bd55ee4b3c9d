import { warningMessage } from '@tsq/admin'
import { AdminError, callJob, jobStatusOf } from '@tsq/admin/api'
import { cancelling, editing, replacing, restOf } from '@tsq/admin/changes'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { type Plan, planOf, withWarnings } from '../../actions/plan.ts'
import type { ActionResult, CancelResult, FoundMessage } from '../../api.ts'
import { isQueue } from '../../sampler/queues.ts'
import { readRoute } from '../api-route.ts'
import { changeRoutes } from '../change-route.ts'
import { flagIn, strictBody, topicIn } from '../params.ts'
import type { WriteContext } from '../context.ts'
import { losslessReply } from './peek-routes.ts'

const BODY_BYTES = 64 * 1024
const UNSEARCHED: ReadonlySet<AdminError['code']> = new Set([
  'UNREACHABLE',
  'INCOMPLETE',
  'NOT_SUPPORTED',
])

/** The field by which a call to nsqd names its message. */
type Target = { readonly message_id: string } | { readonly publish_id: string }

/** Routes for one message, by its id. `POST /api/cancel` removes it from every channel in which it is waiting or deferred. */
export function cancelRoutes(context: WriteContext): Route[] {
  return [
    // Errors may quote message bodies, which viewers may not see.
    readRoute(context.gatekeeper, '/api/message', 'operator', ({ query }) =>
      find(
        context,
        topicIn(query.get('topic')),
        soughtIn(query),
        query.get('body') === 'true' ? BODY_BYTES : undefined,
      ).then(losslessReply),
    ),
    ...changeRoutes(context, { method: 'POST', path: '/api/cancel', role: 'operator' }, (request) =>
      cancellation(context, request),
    ),
    ...changeRoutes(
      context,
      { method: 'POST', path: '/api/replace', role: 'operator' },
      (request) => replacement(context, request),
    ),
  ]
}

export function targetIn(id: unknown, publishId: unknown): Target {
  return id === undefined && publishId !== undefined
    ? { publish_id: publishIdIn('publish_id', publishId) }
    : { message_id: idIn(id) }
}

export function nameOf(target: Target): string {
  return 'message_id' in target ? target.message_id : target.publish_id
}

function soughtIn(query: HttpRequest['query']): Target | { readonly id: string } {
  const [id, publishId, anyId] = ['id', 'publish_id', 'any_id'].map((name) => query.get(name))
  return (id ?? publishId) === undefined && anyId !== undefined
    ? { id: publishIdIn('any_id', anyId) }
    : targetIn(id, publishId)
}

export function textIn(name: string, value: unknown): string {
  if (typeof value === 'string' && value.trim() !== '') return value
  throw new HttpError(
    400,
    `INVALID_ARG_${name.toUpperCase()}`,
    {},
    `${name} must be a non-empty string`,
  )
}

/** An id may consist of spaces. */
export function publishIdIn(name: string, value: unknown): string {
  return typeof value === 'string' && value !== '' ? value : textIn(name, value)
}

export function nodeIn(node: unknown): string | undefined {
  return node === undefined ? undefined : textIn('node', node)
}

export function idIn(id: unknown, name = 'id'): string {
  if (typeof id === 'string' && /^[0-9a-f]{16}$/.test(id)) return id
  const detail = `${name} must be 16 hexadecimal digits`
  throw new HttpError(400, `INVALID_ARG_${name.toUpperCase()}`, {}, detail)
}

async function find(
  { admin }: WriteContext,
  topic: string,
  target: ReturnType<typeof soughtIn>,
  maxBytes: number | undefined,
): Promise<FoundMessage> {
  try {
    const wanted = maxBytes !== undefined && { max_bytes: maxBytes, headers: true }
    const found = await callJob(admin, { op: 'find', topic, ...target, ...wanted })
    const message = warningMessage(found.warnings)
    const { id, stored, channels, body, bodyBytes = 0, headers = {} } = jobStatusOf(found)
    const content = body && {
      node: found.node,
      id,
      headers,
      body_base64: body.toString('base64'),
      body_bytes: bodyBytes,
      truncated: body.length < bodyBytes,
    }
    return { id, stored, channels, ...(content && { content }), message }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return {
      stored: false,
      channels: [],
      ...(UNSEARCHED.has(error.code) && { complete: false }),
      message: error.message,
    }
  }
}

function cancellation({ admin, sampler }: WriteContext, request: HttpRequest): Plan {
  const given = strictBody(request, ['topic', 'id', 'publish_id', 'node', 'running'])
  const topic = topicIn(given['topic'])
  const ids = targetIn(given['id'], given['publish_id'])
  const stopsRun = flagIn(given, 'running')
  const target = { topic, ids, node: nodeIn(given['node']), isQueue: isQueue(sampler, topic) }
  const action = { name: 'cancel_message', topic, detail: nameOf(ids), isPrivate: true } as const
  return planOf(action, cancelling(admin, target, stopsRun), {
    amend(done, result) {
      const { cancelled, late, running, stopping } = result
      const fields: Omit<CancelResult, keyof ActionResult> = {
        cancelled,
        late,
        ...(running !== undefined && { running }),
        ...(stopping !== undefined && { stopping }),
      }
      return { ...withWarnings(done, restOf(result)), fields }
    },
  })
}

function replacement({ admin, sampler }: WriteContext, request: HttpRequest): Plan {
  const given = strictBody(request, ['topic', 'publish_id', 'body', 'defer_ms', 'key', 'if_id'])
  const topic = topicIn(given['topic'])
  const publishId = publishIdIn('publish_id', given['publish_id'])
  const target = {
    topic,
    publishId,
    body: textIn('body', given['body']),
    isQueue: isQueue(sampler, topic),
  }
  const key = given['key'] === undefined ? undefined : textIn('key', given['key'])
  const { defer_ms: delayMs } = given
  if (delayMs !== undefined && (typeof delayMs !== 'number' || delayMs < 0))
    throw new HttpError(400, 'INVALID_DEFER_MS')
  const action = { name: 'replace_message', topic, detail: publishId, isPrivate: true } as const
  if (given['if_id'] !== undefined) {
    if (key !== undefined) throw new HttpError(400, 'UNSUPPORTED_ARG', {}, 'if_id keeps the key')
    return planOf(
      action,
      editing(admin, { ...target, ifId: idIn(given['if_id'], 'if_id'), delayMs }),
    )
  }
  return planOf(action, replacing(admin, target, { delayMs, key }), {
    amend(done, { result }) {
      if (result === 'running')
        throw new HttpError(409, 'MESSAGE_IN_FLIGHT', {}, 'it is in flight, and was not replaced')
      const added = 'added: no message with this id and key was pending'
      return result === 'added' ? withWarnings(done, [added]) : done
    },
  })
}
