// Lists a channel's messages in pages, shows one, and makes one run.

import { callJob, jobResult, type ListMessagesOptions } from '@tsq/admin/api'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import type { Actor } from '../../actions/actions.ts'
import { messageOf, nodeResults } from '../../actions/cluster-admin.ts'
import type { ActionResult } from '../../api.ts'
import type { JobAddress, JobPage } from '../../queue-api.ts'
import { changeRoute, readRoute } from '../api-route.ts'
import type { QueueContext, WriteContext } from '../context.ts'
import { channelIn, integerParam, strictBody, topicIn } from '../params.ts'
import { idIn, nameOf, nodeIn, targetIn, textIn } from '../messages/cancel-routes.ts'
import { filterIn } from '../messages/dead-routes.ts'
import { losslessReply } from '../messages/peek-routes.ts'
import { checkAbsence } from './absence.ts'
import { findJob } from './find-job.ts'
import { listedJobOf } from './job-views.ts'

const BODY_BYTES = 16 * 1024

export function jobRoutes(context: QueueContext): Route[] {
  const { gatekeeper } = context
  return [
    // Viewers may not see message bodies.
    readRoute(gatekeeper, '/api/messages', 'operator', (request) =>
      list(context, request).then(losslessReply, checkAbsence(context)),
    ),
    readRoute(gatekeeper, '/api/job', 'operator', (request) =>
      findJob(context, addressIn(request)).then(losslessReply, checkAbsence(context)),
    ),
    changeRoute(gatekeeper, 'POST', '/api/promote', 'operator', (actor) => promote(context, actor)),
    changeRoute(gatekeeper, 'POST', '/api/rerun', 'operator', (actor) => rerun(context, actor)),
  ]
}

async function list({ admin }: QueueContext, request: HttpRequest): Promise<JobPage> {
  const { query } = request
  const page = await admin.listMessages(
    topicIn(query.get('topic')),
    channelIn(query.get('channel')),
    {
      ...filterIn({ where: query.get('where') || undefined }),
      jobName: query.get('name') || undefined,
      // Admin checks it.
      state: (query.get('state') || undefined) as ListMessagesOptions['state'],
      after: query.get('after') || undefined,
      limit: integerParam(request, 'limit', { min: 1, max: 100, default: 50 }),
      maxBytes: BODY_BYTES,
    },
  )
  const unsupported = page.failed.filter(({ code }) => code === 'NOT_SUPPORTED')
  const warnings = [...page.warnings, ...unsupported.map(({ message }) => message)]
  return {
    messages: page.messages.map(listedJobOf),
    ...(page.next !== undefined && { next: page.next }),
    complete: page.complete,
    // Not every node has the topic.
    message: messageOf({ ...page, warnings, absent: [] }),
  }
}

function addressIn({ query }: HttpRequest): JobAddress {
  const run = query.get('run')
  return {
    topic: topicIn(query.get('topic')),
    channel: channelIn(query.get('channel')),
    id: textIn('id', query.get('id')),
    run: run === undefined ? undefined : idIn(run, 'run'),
    node: nodeIn(query.get('node')),
  }
}

function promote({ admin, actions }: WriteContext, actor: Actor): Promise<ActionResult> {
  const given = strictBody(actor.request, ['topic', 'channel', 'id', 'publish_id', 'node'])
  const topic = topicIn(given['topic'])
  const channel = given['channel'] === undefined ? undefined : channelIn(given['channel'])
  const target = targetIn(given['id'], given['publish_id'])
  const node = nodeIn(given['node'])
  const detail = nameOf(target)
  const action = { name: 'promote_message', topic, channel, detail, isPrivate: true }
  return actions.run(actor, action, async () => {
    const answer = await callJob(admin, { op: 'promote', topic, channel, ...target }, node)
    const count = answer.outcome === 'done' ? 1 : 0
    const warnings = count > 0 ? answer.warnings : [...answer.warnings, 'it is not deferred']
    return nodeResults(Promise.resolve(jobResult({ ...answer, warnings }, {})), () => ({ count }))
  })
}

function rerun({ admin, actions }: WriteContext, actor: Actor): Promise<ActionResult> {
  const given = strictBody(actor.request, ['topic', 'channel', 'id', 'node'])
  const topic = topicIn(given['topic'])
  const channel = channelIn(given['channel'])
  const id = idIn(given['id'])
  const node = nodeIn(given['node'])
  const action = { name: 'rerun_message', topic, channel, detail: id, isPrivate: true }
  return actions.run(actor, action, async () => {
    const done = await admin.rerun(topic, channel, id, { node })
    if (done.result === 'added') return nodeResults(Promise.resolve(done))
    const detail = 'a job with this id is already waiting or running, so nothing was added'
    throw new HttpError(409, 'MESSAGE_PENDING', {}, detail)
  })
}
