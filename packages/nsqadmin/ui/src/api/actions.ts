// The requests that change the cluster. Each can be previewed before it is sent.

import type {
  BulkRequest,
  CancelRequest,
  DeadRequest,
  FoundMessage,
  Outcome,
  Preview,
  PromoteRequest,
  PublishRequest,
  ReplaceRequest,
  ScheduleRequest,
  ScheduleRow,
  SeekRequest,
} from '../../../src/api.ts'
import type { RerunRequest } from '../../../src/queue-api.ts'
import { channelPath, nodePath, topicPath } from '../lib/routes.ts'
import { ApiFailure, apiUrl, get, request } from './client.ts'

export interface Change {
  readonly method: 'POST' | 'PUT' | 'DELETE'
  readonly path: string
  readonly params?: Readonly<Record<string, string | undefined>>
  readonly body?: unknown
}

/** A proxy's own errors, which it also sends when nsqadmin is still at work. */
const GATEWAY_ERROR = /^50[234] /
const UNANSWERED =
  'No answer has come from nsqadmin, so the change may or may not have been made. Nothing will be sent later. Check the audit log before you repeat it.'

export function preview({ method, path, params, body }: Change): Promise<Preview> {
  return request(method, apiUrl(`/preview${path}`, params), body)
}

export async function send({ method, path, params, body }: Change): Promise<Outcome> {
  try {
    return (await request<{ outcome: Outcome }>(method, apiUrl(path, params), body)).outcome
  } catch (error) {
    if (error instanceof ApiFailure && error.status >= 400 && !GATEWAY_ERROR.test(error.message))
      throw error
    throw new ApiFailure(0, UNANSWERED)
  }
}

function post(path: string, body: unknown): Change {
  return { method: 'POST', path, body }
}

export type QueueAction = BulkRequest['action']

/** A topic, or one channel of it. */
export interface Queue {
  readonly topic: string
  readonly channel?: string
}

export function act(action: QueueAction, { topic, channel }: Queue): Change {
  const path = channel === undefined ? topicPath(topic) : channelPath(topic, channel)
  return action === 'delete' ? { method: 'DELETE', path } : post(path, { action })
}

/** @param from the channel's start position; new messages only by default. */
export function createQueue({ topic, channel = '' }: Queue, from?: string): Change {
  return post('/topics', { topic, channel, from })
}

/** @param change new values by name; null removes an override. */
export function changeSettings(
  { topic, channel }: Queue,
  change: Readonly<Record<string, string | null>>,
): Change {
  return { method: 'PUT', path: '/settings', params: { topic, channel }, body: change }
}

/** The same change of settings, which the user has allowed to discard stored data. */
export function withDiscard(change: Change): Change {
  return { ...change, params: { ...change.params, discard: 'true' } }
}

export function tombstone(topic: string, node: string): Change {
  return { method: 'DELETE', path: nodePath(node), body: { topic } }
}

export const seek = (body: SeekRequest): Change => post('/seek', body)
export const actOnMany = (body: BulkRequest): Change => post('/bulk', body)
export const publish = (body: PublishRequest): Change => post('/publish', body)
export const cancelMessage = (body: CancelRequest): Change => post('/cancel', body)
export const promoteMessage = (body: PromoteRequest): Change => post('/promote', body)
export const rerunJob = (body: RerunRequest): Change => post('/rerun', body)
export const replaceMessage = (body: ReplaceRequest): Change => post('/replace', body)
export const settleDead = (body: DeadRequest): Change => post('/dead', body)

export type ScheduleAction = 'run' | 'pause' | 'unpause' | 'delete'

const schedulePath = (name: string): string => `/schedules/${encodeURIComponent(name)}`

export function setSchedule(name: string, body: ScheduleRequest): Change {
  return { method: 'PUT', path: schedulePath(name), body }
}

export function actOnSchedule(action: ScheduleAction, name: string): Change {
  const path = schedulePath(name)
  return action === 'delete' ? { method: 'DELETE', path } : post(path, { action })
}

export function findMessage(topic: string, id: string, withBody: boolean): Promise<FoundMessage> {
  return get('/message', { topic, any_id: id, body: String(withBody) })
}

/** With its body, for editing. */
export function readSchedule(name: string): Promise<ScheduleRow> {
  return get(schedulePath(name))
}

export function logIn(user: string, password: string): Promise<unknown> {
  return request('POST', apiUrl('/login'), { user, password })
}

export function logOut(): Promise<unknown> {
  return request('POST', apiUrl('/logout'), {})
}
