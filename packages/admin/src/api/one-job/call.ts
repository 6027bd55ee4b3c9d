// The functions by which the commands and the web UI make job calls through an `Admin`.

import { randomUUID } from 'node:crypto'

import type { FindCall, ScheduleCall } from '@tsq/protocol'

import type { Admin } from '../admin.ts'
import { AdminError } from '../error.ts'
import { RUNNER } from '../methods/base.ts'
import { type AnswerOfNode, askAboutJob, callerFor, discoverCallable, jobResult } from './ask.ts'
import { type CallById, explained, idOf, notFound } from './errors.ts'

/**
 * Makes the call on the nodes that `admin` manages, over its connections.
 *
 * @param preferred the node that is meant if several have the message id.
 * @throws {AdminError} `MESSAGE_NOT_FOUND` if no job has the id, `UNREACHABLE` or `INCOMPLETE` if a node that
 *   matters has not answered or has refused, and `NOT_SUPPORTED` if no node answers job calls.
 */
export async function callJob(
  admin: Admin,
  call: CallById,
  preferred?: string,
): Promise<AnswerOfNode> {
  const given = { topic: call.topic, id: idOf(call), options: { channel: call.channel } }
  const { answer } = await admin[RUNNER].run(given, ['channel'], async (operation) => {
    const found = await askAboutJob(operation, call, { preferred }).catch((error: unknown) => {
      throw error instanceof AdminError ? explained(error, call) : error
    })
    if (found.outcome === 'absent') throw notFound(call, found)
    return { ...jobResult(found, {}), answer: found }
  })
  return answer
}

/** Like {@link callJob}, but a job that does not exist is an answer, and errors keep nsqd's words. */
export async function searchJob(admin: Admin, call: FindCall): Promise<AnswerOfNode> {
  const { answer } = await admin[RUNNER].run({ topic: call.topic }, [], async (operation) => {
    const found = await askAboutJob(operation, call, {})
    return { ...jobResult(found, {}), answer: found }
  })
  return answer
}

/** Like {@link callJob}, for a queue's schedules. A schedule that does not exist is an answer. */
export async function callAboutSchedules(admin: Admin, call: ScheduleCall): Promise<AnswerOfNode> {
  const { answer } = await admin[RUNNER].run({ topic: call.topic }, [], async (operation) => {
    const discovered = await discoverCallable(operation, call.topic)
    const isChange = call.op === 'schedule' || call.op === 'unschedule'
    const reply = await callerFor(operation, discovered).ask(
      isChange ? { ...call, token: randomUUID() } : call,
    )
    const warnings = [...discovered.warnings, ...(reply.warnings ?? [])]
    const found = { ...reply, asked: reply.node, warnings }
    return { ...jobResult(found, {}), answer: found }
  })
  return answer
}
