// Lists the queues, and counts the jobs of one.

import type { HttpRequest, Route } from '@tsq/daemon'

import { messageOf, notReached } from '../../actions/cluster-admin.ts'
import type { CurrentCounts, QueueSummaries } from '../../queue-api.ts'
import { queueSummaries } from '../../sampler/queues.ts'
import { readRoute } from '../api-route.ts'
import type { QueueContext } from '../context.ts'
import { channelIn, topicIn } from '../params.ts'
import { checkAbsence } from './absence.ts'

export function queueRoutes(context: QueueContext): Route[] {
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
    readRoute(gatekeeper, '/api/counts', 'viewer', (request) =>
      count(context, request).catch(checkAbsence(context)),
    ),
  ]
}

async function count({ admin }: QueueContext, { query }: HttpRequest): Promise<CurrentCounts> {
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
