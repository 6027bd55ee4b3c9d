// Lists the queues, and counts the jobs of one.

import { warningMessage } from '@tsq/admin'
import { callAboutSchedules } from '@tsq/admin/api'
import type { HttpRequest, Route } from '@tsq/daemon'

import { messageOf, notReached } from '../../actions/cluster-admin.ts'
import type { CurrentCounts, QueueSchedules, QueueSummaries } from '../../queue-api.ts'
import { queueSummaries } from '../../sampler/queues.ts'
import { readRoute } from '../api-route.ts'
import type { WriteContext } from '../context.ts'
import { channelIn, topicIn } from '../params.ts'
import { checkAbsence } from './absence.ts'

const SCHEDULES_PER_PAGE = 50

export function queueRoutes(context: WriteContext): Route[] {
  const { cluster, gatekeeper, sampler } = context
  /** All users share one response per sample. */
  let shared: { sampledAt: number; response: Promise<QueueSummaries> } | undefined
  const summaries = async (): Promise<QueueSummaries> => {
    await sampler.first()
    const { sampledAt } = sampler
    if (shared?.sampledAt !== sampledAt) {
      const departed = notReached(cluster, sampler, 'lists')
      shared = { sampledAt, response: departed.then((lines) => queueSummaries(sampler, lines)) }
    }
    return shared.response
  }
  return [
    { ...readRoute(gatekeeper, '/api/summary/queues', 'viewer', summaries), quiet: true },
    // Their ids and data are the application's, which viewers may not see.
    readRoute(gatekeeper, '/api/queue-schedules', 'operator', (request) =>
      listSchedules(context, request).catch(checkAbsence(context)),
    ),
    readRoute(gatekeeper, '/api/counts', 'viewer', (request) =>
      count(context, request).catch(checkAbsence(context)),
    ),
  ]
}

async function listSchedules(
  { admin }: WriteContext,
  { query }: HttpRequest,
): Promise<QueueSchedules> {
  const { schedule_page: page, warnings } = await callAboutSchedules(admin, {
    op: 'list_schedules',
    topic: topicIn(query.get('topic')),
    prefix: query.get('prefix') || undefined,
    after: query.get('after') || undefined,
    limit: SCHEDULES_PER_PAGE,
  })
  return { ...page!, message: warningMessage(warnings) }
}

async function count({ admin }: WriteContext, { query }: HttpRequest): Promise<CurrentCounts> {
  const topic = topicIn(query.get('topic'))
  const counts = await admin.countMessages(topic, channelIn(query.get('channel')))
  return {
    waiting: counts.waiting,
    deferred: counts.deferred,
    in_flight: counts.inFlight,
    finished: counts.finished ?? null,
    records_since: counts.recordsSince === undefined ? null : Date.parse(counts.recordsSince),
    dead: counts.dead,
    complete: counts.ok,
    // Not every node has the topic.
    message: messageOf({ ...counts, absent: [] }),
  }
}
