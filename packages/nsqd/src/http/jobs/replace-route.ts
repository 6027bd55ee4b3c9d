import type { ResponseBody } from '@tsq/admin/responses'
import type { Topic } from '@tsq/broker'
import type { Route } from '@tsq/daemon'
import type { JobReply } from '@tsq/protocol'

import { CallError } from '../../jobs/call-error.ts'
import type { JobHost } from '../../jobs/host.ts'
import type { JobCalls } from '../../jobs/job-calls.ts'
import { replaceMessage, RESERVED_HEADERS } from '../../jobs/operations/replace.ts'
import { checkExisting, paramsOf, topicOf } from '../params.ts'
import { contentOf, encodeHeaders, parseMessage } from '../publish/json-message.ts'
import { checkDefer, limitsOf } from '../publish/publish-routes.ts'
import { adapted } from './adapting.ts'

/** The most that JSON's escapes enlarge a body by. */
export const ESCAPE_FACTOR = 6
const params = paramsOf('POST /message/replace')

/** `POST /message/replace`: stores a message in place of the pending one with its publish id. */
export function replaceRoute(
  host: Pick<JobHost, 'broker' | 'options' | 'flow'>,
  calls: JobCalls,
): Route {
  const limits = limitsOf(host)
  return adapted({
    method: 'POST',
    path: '/message/replace',
    quiet: true,
    maxBodyBytes: Math.min(ESCAPE_FACTOR * limits.maxMsgSize, 2 * limits.maxBodySize),
    bodyTooBig: { status: 413, message: 'MSG_TOO_BIG' },
    handle: async (request): Promise<ResponseBody<'Replaced'>> => {
      const topic = topicOf(host, params.topic(request))
      checkExisting(host, topic.name, params.existing(request))
      const fields = {
        id: params.publish_id(request),
        token: params.token(request),
        after_run: params.after_run(request),
        if_id: params.if_id(request),
        key: params.key(request),
        ttl: params.ttl(request),
        delayMs: params.defer(request),
      }
      checkDefer(fields.delayMs, limits.maxDeferMs(topic.name))
      const { body, headers } = contentOf(parseMessage(request.body), RESERVED_HEADERS)
      const json = encodeHeaders(headers).toString()
      if (fields.if_id !== undefined && topic.settings.mentions('keep_results'))
        await checkOutsideFamily(calls, topic, fields.if_id)
      return replaceMessage(host, topic, { ...fields, body, headers_json: json })
    },
  })
}

/**
 * With `if_id`, the caller edits a message that it has read. This route can store no children, so the
 * edit of a parent would cancel them, and that of a child would take it from its parent.
 *
 * @throws {CallError}
 */
async function checkOutsideFamily(calls: JobCalls, topic: Topic, messageId: string): Promise<void> {
  // In a local topic, only a message of this node can be replaced here.
  const find = {
    op: 'find',
    topic: topic.name,
    message_id: messageId,
    each_node: topic.router === undefined,
  }
  const [reply] = (await calls.answer([find])) as [JobReply]
  if (reply.outcome === 'unknown') throw new CallError(503, 'INCOMPLETE', reply.detail)
  if (reply.outcome === 'refused') throw new CallError(reply.status, reply.code, reply.detail)
  const isInFamily = (reply.jobs ?? [reply.job]).some(
    (job) =>
      (job?.state === 'waiting' || job?.state === 'delayed') &&
      (job.children ?? job.parent) !== undefined,
  )
  if (!isInFamily) return
  const detail =
    'the job is a parent or a child, and an edit would take it out of its family; add the parent again with replace'
  throw new CallError(400, 'INVALID_ARG_IF_ID', detail)
}
