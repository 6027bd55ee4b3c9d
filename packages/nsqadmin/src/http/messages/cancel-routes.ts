import { jobHeadersOf, AdminError, type PublishId } from '@tsq/admin/api'
import { HttpError, type Route } from '@tsq/daemon'

import type { Actor } from '../../actions/actions.ts'
import { messageOf, nodeResults } from '../../actions/cluster-admin.ts'
import type { ActionResult, CancelResult, FoundMessage } from '../../api.ts'
import { changeRoute, readRoute } from '../api-route.ts'
import { strictBody, topicIn } from '../params.ts'
import type { WriteContext } from '../context.ts'
import { losslessReply } from './peek-routes.ts'

const BODY_BYTES = 64 * 1024

/** Routes for one message, by its id. `POST /api/cancel` removes it from every channel in which it is waiting or deferred. */
export function cancelRoutes(context: WriteContext): Route[] {
  return [
    // Errors may quote message bodies, which viewers may not see.
    readRoute(context.gatekeeper, '/api/message', 'operator', ({ query }) =>
      find(
        context,
        topicIn(query.get('topic')),
        targetIn(query.get('id'), query.get('publish_id')),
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

export function targetIn(id: unknown, publishId: unknown): string | PublishId {
  return id === undefined && publishId !== undefined
    ? { publishId: textIn('publish_id', publishId) }
    : idIn(id)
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

export function isMessageId(id: string): boolean {
  return /^[0-9a-f]{16}$/.test(id)
}

export function idIn(id: unknown, name = 'id'): string {
  if (typeof id === 'string' && isMessageId(id)) return id
  const detail = `${name} must be 16 hexadecimal digits`
  throw new HttpError(400, `INVALID_ARG_${name.toUpperCase()}`, {}, detail)
}

async function find(
  { admin }: WriteContext,
  topic: string,
  id: string | PublishId,
  maxBytes: number | undefined,
): Promise<FoundMessage> {
  try {
    const result = await admin.findMessage(topic, id, { maxBytes })
    // NSQ's nsqd cannot be searched, and may well have the message.
    const unsupported = result.failed.filter(({ code }) => code === 'NOT_SUPPORTED')
    const warnings = [...result.warnings, ...unsupported.map(({ message }) => message)]
    const message = messageOf({ ...result, warnings })
    const { stored, channels, body, bodyBytes = 0, headers = {} } = result
    const content = body && {
      node: result.nodes[0]!.node,
      id: typeof id === 'string' ? id : result.id!,
      headers,
      body_base64: body.toString('base64'),
      body_bytes: bodyBytes,
      truncated: body.length < bodyBytes,
    }
    const hasGaps = result.failed.some(({ code }) => code !== 'INVALID_ARG_PUBLISH_ID')
    return {
      stored,
      channels,
      ...(content && { content }),
      ...(hasGaps && { complete: false }),
      message,
    }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return {
      stored: false,
      channels: [],
      ...(error.code === 'UNREACHABLE' && { complete: false }),
      message: error.message,
    }
  }
}

async function cancel({ admin, actions }: WriteContext, actor: Actor): Promise<CancelResult> {
  const given = strictBody(actor.request, ['topic', 'id', 'publish_id', 'node'])
  const topic = topicIn(given['topic'])
  const id = targetIn(given['id'], given['publish_id'])
  const node = nodeIn(given['node'])
  const action = {
    name: 'cancel_message',
    topic,
    detail: typeof id === 'string' ? id : id.publishId,
    isPrivate: true,
  }
  let outcome: Pick<CancelResult, 'cancelled' | 'late'> = { cancelled: [], late: [] }
  const result = await actions.run(actor, action, async () => {
    const { cancelled, late, ...done } = await admin.cancel(topic, id, { node })
    outcome = { cancelled, late }
    const warnings = late.map(
      (channel) => `too late for channel ${channel}, which has delivered it`,
    )
    // Only one node has the message, so its absence from the others is no failure.
    return nodeResults(
      Promise.resolve({ ...done, absent: [], warnings: [...done.warnings, ...warnings] }),
    )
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
