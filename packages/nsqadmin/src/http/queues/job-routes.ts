// Lists a channel's messages in pages, shows one, and makes one run.

import { warningMessage } from '@tsq/admin'
import { callJob } from '@tsq/admin/api'
import { promoting, rerunning } from '@tsq/admin/changes'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { messageOf } from '../../actions/cluster-admin.ts'
import { type Plan, planOf, withWarnings } from '../../actions/plan.ts'
import type { ChildPage, JobAddress, JobPage } from '../../queue-api.ts'
import { withKind } from '../../sampler/queues.ts'
import { readRoute } from '../api-route.ts'
import { changeRoutes } from '../change-route.ts'
import type { WriteContext } from '../context.ts'
import { channelIn, integerParam, strictBody, topicIn } from '../params.ts'
import { idIn, nameOf, nodeIn, targetIn, publishIdIn } from '../messages/cancel-routes.ts'
import { filterIn } from '../messages/dead-routes.ts'
import { losslessReply } from '../messages/peek-routes.ts'
import { checkAbsence } from './absence.ts'
import { findJob } from './find-job.ts'
import { childOf, listedJobOf } from './job-views.ts'
import { meaningOf, type Search, searchJobs } from './search.ts'

const BODY_BYTES = 16 * 1024
const PAGE_SIZE = 50

export function jobRoutes(context: WriteContext): Route[] {
  const { gatekeeper } = context
  return [
    // Viewers may not see message bodies.
    readRoute(gatekeeper, '/api/messages', 'operator', (request) =>
      list(context, request).then(losslessReply, checkAbsence(context)),
    ),
    readRoute(gatekeeper, '/api/job', 'operator', (request) =>
      findJob(context, addressIn(request)).then(losslessReply, checkAbsence(context)),
    ),
    readRoute(gatekeeper, '/api/children', 'operator', (request) => children(context, request)),
    ...changeRoutes(
      context,
      { method: 'POST', path: '/api/promote', role: 'operator' },
      (request) => promotion(context, request),
    ),
    ...changeRoutes(context, { method: 'POST', path: '/api/rerun', role: 'operator' }, (request) =>
      rerun(context, request),
    ),
  ]
}

async function list({ admin }: WriteContext, request: HttpRequest): Promise<JobPage> {
  const { query } = request
  const [where, search] = [query.get('where') || undefined, query.get('search') || undefined]
  if (where !== undefined && search !== undefined)
    throw new HttpError(400, 'UNSUPPORTED_ARG', {}, 'give either where or search')
  const page = await searchJobs(
    admin,
    topicIn(query.get('topic')),
    channelIn(query.get('channel')),
    {
      ...(search === undefined ? filterIn({ where }) : meaningOf(search)),
      jobName: query.get('name') || undefined,
      error: query.get('error') || undefined,
      // Admin checks it.
      state: (query.get('state') || undefined) as Search['state'],
      after: query.get('after') || undefined,
      limit: integerParam(request, 'limit', { min: 1, max: 100, default: PAGE_SIZE }),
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
    id: publishIdIn('id', query.get('id')),
    run: run === undefined ? undefined : idIn(run, 'run'),
    node: nodeIn(query.get('node')),
  }
}

async function children({ admin }: WriteContext, request: HttpRequest): Promise<ChildPage> {
  const { topic, channel, id, node } = addressIn(request)
  const after = request.query.get('after') || undefined
  const call = { op: 'children', topic, channel, message_id: idIn(id), after } as const
  const { page } = await callJob(admin, { ...call, limit: PAGE_SIZE, max_bytes: 1 }, node)
  const { jobs = [], next, warnings = [] } = page ?? {}
  return { children: jobs.map(childOf), next, message: warningMessage(warnings) }
}

function promotion({ admin, sampler }: WriteContext, request: HttpRequest): Plan {
  const given = strictBody(request, ['topic', 'channel', 'id', 'publish_id', 'node'])
  const topic = topicIn(given['topic'])
  const channel = given['channel'] === undefined ? undefined : channelIn(given['channel'])
  const ids = targetIn(given['id'], given['publish_id'])
  const target = { ...withKind(sampler, { topic, channel }), ids, node: nodeIn(given['node']) }
  const action = {
    name: 'promote_message',
    topic,
    channel,
    detail: nameOf(ids),
    isPrivate: true,
  } as const
  return planOf(action, promoting(admin, target), {
    amend(done) {
      const count = done.outcome.status === 'done' ? 1 : 0
      const counted = { ...done, value: done.value.map((one) => ({ ...one, count })) }
      return count > 0 ? counted : withWarnings(counted, ['it is not deferred'])
    },
  })
}

function rerun({ admin, sampler }: WriteContext, request: HttpRequest): Plan {
  const given = strictBody(request, ['topic', 'channel', 'id', 'node'])
  const topic = topicIn(given['topic'])
  const channel = channelIn(given['channel'])
  const id = idIn(given['id'])
  const target = { ...withKind(sampler, { topic, channel }), node: nodeIn(given['node']) }
  const action = { name: 'rerun_message', topic, channel, detail: id, isPrivate: true } as const
  return planOf(action, rerunning(admin, target, id), {
    amend(done, { result }) {
      if (result === 'added') return done
      const detail = 'a job with this id is already waiting or running, so nothing was added'
      throw new HttpError(409, 'MESSAGE_PENDING', {}, detail)
    },
  })
}
