// Finds, cancels and replaces a job in nsqd.

import { randomUUID } from 'node:crypto'

import { type Admin, AdminError } from '@tsq/admin/api'
import type { JobWrite } from '@tsq/outbox'

import { failureOf, type Session } from './connector.ts'
import type { AddResult, CancelResult, FoundJob } from './types.ts'

type StoredJob = FoundJob & { readonly state: (typeof STATES)[keyof typeof STATES] }
const STATES = {
  waiting: 'waiting',
  deferred: 'delayed',
  in_flight: 'running',
  finished: 'finished',
  dead: 'dead',
} as const

export function findJob(
  session: Session,
  topic: string,
  id: string,
): Promise<StoredJob | undefined> {
  return session.request((admin) => find(admin, topic, session, id))
}

async function find(
  admin: Admin,
  topic: string,
  { channel, maxMessageBytes }: Session,
  id: string,
): Promise<StoredJob | undefined> {
  const found = await admin
    .findMessage(topic, { publishId: id }, { channel, maxBytes: maxMessageBytes })
    .catch(unlessNotFound)
  if (found === undefined) return undefined
  const [own] = found.channels
  // A paused topic has not passed it to the channel yet.
  const state = own ? STATES[own.state] : found.stored ? 'waiting' : undefined
  // The node that did not respond may have a later job with this id.
  const isPending = state !== undefined && state !== 'finished' && state !== 'dead'
  if (!found.ok && !isPending) throw failureOf(found)
  if (state === undefined) return undefined
  return {
    id,
    state,
    data: dataOf(found.body?.toString()),
    attempts: own?.attempts,
    due: state === 'delayed' && own?.due !== undefined ? new Date(own.due) : undefined,
    error: own?.error,
  }
}

export function cancelJob(session: Session, topic: string, id: string): Promise<CancelResult> {
  const { channel } = session
  return session.request(async (admin) => {
    const result = await admin.cancel(topic, { publishId: id }).catch(unlessNotFound)
    if (result?.cancelled.includes(channel)) return 'cancelled'
    if (result?.ok === false) throw failureOf(result)
    const state = (await find(admin, topic, session, id))?.state ?? 'not_found'
    if (state !== 'waiting' && state !== 'delayed') return state
    // Its run has just failed, or it was added meanwhile. This code makes the session try again.
    throw new AdminError('UNREACHABLE', `job ${id} is ${state}, but nsqd did not cancel it`)
  })
}

export async function replaceJob(
  session: Session,
  topic: string,
  { id, body, key, delayMs }: JobWrite,
): Promise<AddResult> {
  const options = { key, delayMs, token: randomUUID() }
  const { result } = await session.request(
    (admin) => admin.replace(topic, id, body!, options),
    delayMs,
  )
  // The token is known only if an earlier attempt of this call has succeeded.
  return { id, status: result === 'duplicate' ? 'replaced' : result }
}

/** Undefined for what another client has published that is not JSON. */
export function dataOf(text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : JSON.parse(text)
  } catch {
    return undefined
  }
}

function unlessNotFound(error: unknown): undefined {
  if (error instanceof AdminError && error.code === 'MESSAGE_NOT_FOUND') return undefined
  throw error
}
