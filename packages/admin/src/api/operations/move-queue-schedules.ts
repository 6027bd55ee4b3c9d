// Moves the schedules that a queue stores from one node without replication to another.

import { CALLS_PATH, type CallsResponse, type JobAnswer, type ScheduleCall } from '@tsq/protocol'

import { type Operation, refusal } from '../operation.ts'

/** Even the largest schedules fit into one request. */
const PAGE = 64

/** @throws {SourceError} unless the node can take the topic's schedules. */
export async function checkTakesSchedules(
  operation: Operation,
  topic: string,
  node: string,
): Promise<void> {
  await callAll(operation, node, [{ op: 'list_schedules', topic, limit: 1 }])
}

/**
 * Sets each schedule on `to` before it removes it on `from`, so that a failure never loses one. It
 * continues at its oldest due time that has not run. A run during the move of its page adds two jobs.
 *
 * @throws {SourceError}
 */
export async function moveQueueSchedules(
  operation: Operation,
  topic: string,
  from: string,
  to: string,
): Promise<void> {
  for (;;) {
    const [listed] = await callAll(operation, from, [{ op: 'list_schedules', topic, limit: PAGE }])
    const { schedules } = listed!.schedule_page!
    if (schedules.length === 0) return
    const sets = schedules.map((schedule) => ({ op: 'schedule', topic, ...schedule }) as const)
    await callAll(operation, to, sets)
    const removals = schedules.map(({ id }) => ({ op: 'unschedule', topic, id }) as const)
    await callAll(operation, from, removals)
  }
}

/** nsqd awaits a change without a token, so no reply is `again`. */
async function callAll(
  { transport }: Operation,
  node: string,
  calls: readonly ScheduleCall[],
): Promise<JobAnswer[]> {
  const body = JSON.stringify({ calls: calls.map((call) => ({ ...call, each_node: true })) })
  const json = await transport.request(node, { method: 'POST', path: CALLS_PATH, params: {}, body })
  return (json as unknown as CallsResponse).replies.map((reply) => {
    if (reply.outcome === 'again') throw refusal(node, 'INCOMPLETE', 'it is too busy')
    if (reply.outcome !== 'refused' && reply.outcome !== 'unknown') return reply
    throw refusal(node, reply.code, reply.detail ?? `a call about ${calls[0]!.topic} has failed`)
  })
}
