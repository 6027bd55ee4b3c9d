// API calls that change the cluster. Each returns the result per node.

import type {
  ActionResult,
  FilterEffect,
  BulkRequest,
  BulkResult,
  CancelRequest,
  CancelResult,
  DeadRequest,
  DeadResult,
  FoundMessage,
  PromoteRequest,
  PublishRequest,
  ReplaceRequest,
  ScheduleRequest,
  ScheduleRow,
  SeekRequest,
} from '../../../src/api.ts'
import type { RerunRequest } from '../../../src/queue-api.ts'
import { channelPath, nodePath, topicPath } from '../lib/routes.ts'
import { get, post, put, remove } from './client.ts'

export type QueueAction = 'pause' | 'unpause' | 'empty' | 'delete'

/** A topic, or one channel of it. */
export interface Queue {
  readonly topic: string
  readonly channel?: string
}

function queuePath({ topic, channel }: Queue): string {
  return channel === undefined ? topicPath(topic) : channelPath(topic, channel)
}

export function act(action: QueueAction, queue: Queue): Promise<ActionResult> {
  return action === 'delete' ? remove(queuePath(queue)) : post(queuePath(queue), { action })
}

/** @param from the channel's start position; new messages only by default. */
export function createQueue({ topic, channel = '' }: Queue, from?: string): Promise<ActionResult> {
  return post('/topics', { topic, channel, from })
}

/** @param change new values by name; null removes an override. */
export function changeSettings(
  { topic, channel }: Queue,
  change: Readonly<Record<string, string | null>>,
): Promise<ActionResult> {
  return put('/settings', { topic, channel }, change)
}

export function filterEffect({ topic, channel }: Queue, filter: string): Promise<FilterEffect> {
  return get('/settings/filter', { topic, channel, filter })
}

export function seek(request: SeekRequest): Promise<ActionResult> {
  return post('/seek', request)
}

export function tombstone(topic: string, node: string): Promise<ActionResult> {
  return remove(nodePath(node), { topic })
}

export function actOnMany(request: BulkRequest): Promise<BulkResult> {
  return post('/bulk', request)
}

export function publish(request: PublishRequest): Promise<ActionResult> {
  return post('/publish', request)
}

export function cancelMessage(request: CancelRequest): Promise<CancelResult> {
  return post('/cancel', request)
}

export function promoteMessage(request: PromoteRequest): Promise<ActionResult> {
  return post('/promote', request)
}

export function rerunJob(request: RerunRequest): Promise<ActionResult> {
  return post('/rerun', request)
}

export function replaceMessage(request: ReplaceRequest): Promise<ActionResult> {
  return post('/replace', request)
}

export function settleDead(request: DeadRequest): Promise<DeadResult> {
  return post('/dead', request)
}

export type ScheduleAction = 'run' | 'pause' | 'unpause' | 'delete'

const schedulePath = (name: string): string => `/schedules/${encodeURIComponent(name)}`

export function findMessage(topic: string, id: string, withBody: boolean): Promise<FoundMessage> {
  return get('/message', { topic, any_id: id, body: String(withBody) })
}

/** With its body, for editing. */
export function readSchedule(name: string): Promise<ScheduleRow> {
  return get(schedulePath(name))
}

export function setSchedule(name: string, request: ScheduleRequest): Promise<ActionResult> {
  return put(schedulePath(name), {}, request)
}

export function actOnSchedule(action: ScheduleAction, name: string): Promise<ActionResult> {
  return action === 'delete' ? remove(schedulePath(name)) : post(schedulePath(name), { action })
}

export function logIn(user: string, password: string): Promise<unknown> {
  return post('/login', { user, password })
}

export function logOut(): Promise<unknown> {
  return post('/logout', {})
}
