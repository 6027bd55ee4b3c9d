import { warningMessage } from '@tsq/admin'
import { AdminError, callJob, cancelJob, jobHeadersOf, jobStatusOf } from '@tsq/admin/api'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import type { Actor } from '../../actions/actions.ts'
import { nodeResults } from '../../actions/cluster-admin.ts'
import type { ActionResult, CancelResult, FoundMessage } from '../../api.ts'
import { changeRoute, readRoute } from '../api-route.ts'
import { strictBody, topicIn } from '../params.ts'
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
    changeRoute(context.gatekeeper, 'POST', '/api/cancel', 'operator', (actor) =>
      cancel(context, actor),
    ),
    changeRoute(context.gatekeeper, 'POST', '/api/replace', 'operator', (actor) =>
      replace(context, actor),
    ),
  ]
}

export function targetIn(id: unknown, publishId: unknown): Target {
  return id === undefined && publishId !== undefined
    ? { publish_id: textIn('publish_id', publishId) }
    : { message_id: idIn(id) }
}

export function nameOf(target: Target): string {
  return 'message_id' in target ? target.message_id : target.publish_id
}

function soughtIn(query: HttpRequest['query']): Target | { readonly id: string } {
  const [id, publishId, anyId] = ['id', 'publish_id', 'any_id'].map((name) => query.get(name))
  return (id ?? publishId) === undefined && anyId !== undefined
    ? { id: textIn('any_id', anyId) }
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

async function cancel({ admin, actions }: WriteContext, actor: Actor): Promise<CancelResult> {
  const given = strictBody(actor.request, ['topic', 'id', 'publish_id', 'node'])
  const topic = topicIn(given['topic'])
  const target = targetIn(given['id'], given['publish_id'])
  const node = nodeIn(given['node'])
  const action = {
    name: 'cancel_message',
    topic,
    detail: nameOf(target),
    isPrivate: true,
  }
  let outcome: Pick<CancelResult, 'cancelled' | 'late' | 'running'> = { cancelled: [], late: [] }
  const result = await actions.run(actor, action, async () => {
    const { cancelled, late, running, ...done } = await cancelJob(admin, { topic, ...target }, node)
    outcome = { cancelled, late, ...(running !== undefined && { running }) }
    const warnings = late.map(
      (channel) => `too late for channel ${channel}, which has delivered it`,
    )
    if (running !== undefined)
      warnings.push(`the job that it has replaced is still running (${running})`)
    return nodeResults(Promise.resolve({ ...done, warnings: [...done.warnings, ...warnings] }))
  })
  return { ...result, ...outcome }
}

function replace({ admin, actions }: WriteContext, actor: Actor): Promise<ActionResult> {
  const given = strictBody(actor.request, ['topic', 'publish_id', 'body', 'defer_ms', 'key'])
  const topic = topicIn(given['topic'])
  const id = textIn('publish_id', given['publish_id'])
  const body = textIn('body', given['body'])
  const key = given['key'] === undefined ? undefined : textIn('key', given['key'])
  const { defer_ms: delayMs = 0 } = given
  if (typeof delayMs !== 'number' || delayMs < 0) throw new HttpError(400, 'INVALID_DEFER_MS')
  return actions.run(
    actor,
    { name: 'replace_message', topic, detail: id, isPrivate: true },
    async () => {
      const { headers, warnings } = await jobHeadersOf(admin, topic, id)
      return nodeResults(
        admin.replace(topic, id, body, { delayMs, key, headers }).then((done) => {
          if (done.result === 'running')
            throw new HttpError(
              409,
              'MESSAGE_IN_FLIGHT',
              {},
              'it is in flight, and was not replaced',
            )
          const added =
            done.result === 'added' ? ['added: no message with this id and key was pending'] : []
          return { ...done, warnings: [...done.warnings, ...warnings, ...added] }
        }),
      )
    },
  )
}
