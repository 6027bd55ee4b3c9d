// The calls about a queue's schedules, on this node's logs.

import {
  callKeyOf,
  mayWrite,
  type Steps,
  storeReceipt,
  type StoredSchedule,
  type Topic,
  type TopicPart,
} from '@tsq/broker'
import type {
  ListSchedulesCall,
  SchedulePageView,
  ScheduleResult,
  ScheduleView,
} from '@tsq/protocol'

import { isDeclaredId } from '../../schedules/declared/names.ts'
import { ScheduleError } from '../../schedules/error.ts'
import type {
  NodeScheduleCall,
  NodeSetCall,
  NodeUnscheduleCall,
  SteerScheduleCall,
} from '../../schedules/queue/calls.ts'
import type { QueueSchedules } from '../../schedules/queue/queue-schedules.ts'
import { unusedKeyError } from '../../schedules/unused-key.ts'
import { CallError, queueOf } from '../call-error.ts'
import { confirmed } from '../confirming.ts'
import { andThen, type Eventually } from '../eventually.ts'
import type { JobHost } from '../host.ts'
import type { NodeAnswer } from '../node-call.ts'
import { checkTracked } from './replace.ts'

const DEFAULT_PAGE = 100

export type ScheduleCallHost = Pick<JobHost, 'broker' | 'slicer' | 'schedules' | 'replication'>

interface Held {
  readonly part: TopicPart
  readonly stored: StoredSchedule
}

type ChangeCall = NodeSetCall | NodeUnscheduleCall

interface Change {
  readonly reply: NodeAnswer
  /** The log that must store the call's token, although the call has not changed it. */
  readonly unchanged?: TopicPart | undefined
}

export function runScheduleCall(
  host: ScheduleCallHost,
  call: NodeScheduleCall,
): Eventually<NodeAnswer> {
  return andThen(host.schedules.ofQueues(), (schedules) => {
    // The topic may have been deleted or reopened during a wait.
    const topic = queueOf(host, call.topic, call.channel)
    if (call.op === 'list_schedules') return host.slicer.run(list(schedules, topic, call))
    if (call.op === 'find_schedule') {
      const held = holderOf(topic, call.id)
      if (held === undefined) return absent()
      const { part, stored: saved } = held
      const found = { ...answer('unchanged', 'found'), schedule: viewIn(topic, schedules, saved) }
      if (call.declared !== true) return found
      const copies = topic.parts.filter((one) => one.schedules?.has(call.id)).length
      return { ...found, state: { saved, failure: schedules.failureOf(part, saved), copies } }
    }
    const busy = schedules.whenIdle(topic)
    if (busy !== undefined) return busy.then(() => runScheduleCall(host, call))
    if (call.op === 'steer_schedule') return steer(host, schedules, topic, call)
    let change: Change
    try {
      change =
        call.op === 'schedule' ? set(host, schedules, topic, call) : remove(host, topic, call)
    } catch (error) {
      throw refusalOf(error)
    }
    const confirmations = topic.parts.flatMap((part) => part.schedules?.confirm() ?? [])
    if (confirmations.length === 0) return conclude(call, change)
    return confirmed(host.broker.clock, topic, Promise.all(confirmations)).then(() =>
      conclude(call, change),
    )
  })
}

async function steer(
  { broker }: ScheduleCallHost,
  schedules: QueueSchedules,
  topic: Topic,
  { id, action, token }: SteerScheduleCall,
): Promise<NodeAnswer> {
  const held = holderOf(topic, id)
  if (held === undefined) return absent()
  const { part, stored } = held
  checkWritable(topic, part)
  if (action !== 'run') schedules.setPaused(part, stored, action === 'pause')
  const work =
    action === 'run' ? schedules.runNow(topic, part, stored, token!) : part.schedules!.confirm()
  await confirmed(
    broker.clock,
    topic,
    work.catch((error: unknown) => Promise.reject(refusalOf(error))),
  )
  return answer('done', 'found')
}

function refusalOf(error: unknown): unknown {
  if (!(error instanceof ScheduleError)) return error
  return new CallError(error.code === 'INVALID_SCHEDULE' ? 400 : 409, error.code, error.message)
}

/** Changing a declared schedule needs the permission to declare, and the next declaration would contradict the call. */
function checkUndeclared(topic: Topic, { id, declared }: ChangeCall): void {
  if (declared !== undefined || !isDeclaredId(topic, id)) return
  const message = `schedule ${id} is declared with its queue: change the queue's option schedules, or use "tsq schedule"`
  throw new ScheduleError('INVALID_SCHEDULE', message)
}

function viewIn(topic: Topic, schedules: QueueSchedules, stored: StoredSchedule): ScheduleView {
  const view = schedules.view(stored)
  return isDeclaredId(topic, stored.id) ? { ...view, declared: true } : view
}

/** The records on which the answer rests must be durable by now, or a receipt could outlast them. */
function conclude(call: ChangeCall, { reply, unchanged }: Change): NodeAnswer {
  const key = callKeyOf(tokenOf(call))
  if (key === undefined || unchanged === undefined) return reply
  if (!unchanged.isExiting && mayWrite(unchanged)) storeReceipt(unchanged, key)
  else if (reply.outcome !== 'done') throw logIsMoving()
  return reply
}

function set(
  host: ScheduleCallHost,
  schedules: QueueSchedules,
  topic: Topic,
  call: NodeSetCall,
): Change {
  const { declared, saved } = call
  if (declared === undefined) checkTracked(topic)
  checkUndeclared(topic, call)
  const definition = declared ?? schedules.parse(call)
  const repeated = repeatedIn(topic, call)
  if (repeated !== undefined) return { reply: repeated }
  if (topic.parts.some((part) => hasSeen(part, call)))
    return { reply: answer('unchanged', 'unchanged') }
  // A schedule with progress is only moving from another node.
  const isChecked = call.next !== undefined || declared !== undefined
  if (definition.key !== undefined && !isChecked && !topic.settings.takesKeys)
    throw unusedKeyError(topic.name, call.id)
  const held = holderOf(topic, call.id)
  if (held === undefined && call.creates === false)
    return { reply: { ...absent(), has_schedules: topic.own.schedules !== undefined } }
  const part = held?.part ?? homeOf(host, topic, call)
  if (part === undefined)
    throw new CallError(503, 'INCOMPLETE', "the leader of the queue's first partition is changing")
  checkWritable(topic, part)
  if (saved !== undefined) {
    if (held !== undefined) return { reply: answer('unchanged', 'unchanged'), unchanged: part }
    schedules.insert(part, saved, tokenOf(call))
    return { reply: answer('done', 'added') }
  }
  const { result, warnings } = schedules.set(part, call, definition, held?.stored, tokenOf(call))
  const outcome = result === 'unchanged' ? result : 'done'
  return {
    reply: { ...answer(outcome, result), warnings: warnings.length > 0 ? warnings : undefined },
    unchanged: result === 'unchanged' ? part : undefined,
  }
}

/** Nodes that were separate before they formed a cluster may each have brought a schedule with the id. */
function remove(host: ScheduleCallHost, topic: Topic, call: NodeUnscheduleCall): Change {
  checkUndeclared(topic, call)
  const home = homeOf(host, topic, call)
  const repeated = repeatedIn(topic, call)
  if (repeated !== undefined) return { reply: repeated, unchanged: home }
  const holders = topic.parts.filter(
    (part) => part.schedules?.has(call.id) === true && !hasSeen(part, call),
  )
  for (const part of holders) checkWritable(topic, part)
  const saved = call.declared && holderOf(topic, call.id)?.stored
  for (const { schedules } of holders) schedules!.remove(call.id, callKeyOf(tokenOf(call)))
  if (holders.length === 0) return { reply: absent(), unchanged: home }
  const state = saved && { saved, copies: holders.length }
  return { reply: { ...answer('done', 'removed'), state }, unchanged: home }
}

function* list(
  schedules: QueueSchedules,
  topic: Topic,
  call: ListSchedulesCall,
): Steps<NodeAnswer> {
  const { prefix = '', after = '', limit = DEFAULT_PAGE } = call
  const pages: SchedulePageView[] = []
  for (const log of topic.parts.flatMap((part) => part.schedules ?? [])) {
    const ids = log.list(prefix, after, limit + 1)
    const views: ScheduleView[] = []
    for (const id of ids.slice(0, limit)) {
      const stored = log.find(id)
      if (stored !== undefined) views.push(viewIn(topic, schedules, stored))
      yield
    }
    pages.push({
      schedules: views,
      next: ids.length > limit ? ids[limit - 1] : undefined,
      total: log.countWith(prefix),
    })
  }
  return { outcome: 'unchanged', scope: 'cluster', schedule_page: mergePages(pages, call) }
}

/** Joins the pages of several logs. No page may reach beyond the end of one that has more. */
export function mergePages(
  pages: readonly SchedulePageView[],
  { limit = DEFAULT_PAGE }: ListSchedulesCall,
): SchedulePageView {
  const [end] = pages.flatMap(({ next }) => next ?? []).toSorted()
  const all = pages
    .flatMap(({ schedules }) => schedules)
    .filter(({ id }) => end === undefined || id <= end)
    .toSorted((a, b) => Number(a.id > b.id) - Number(a.id < b.id))
  return {
    schedules: all.slice(0, limit),
    next: all.length > limit ? all[limit - 1]!.id : end,
    total: pages.reduce((sum, { total }) => sum + total, 0),
  }
}

function holderOf({ parts }: Topic, id: string): Held | undefined {
  for (const part of parts) {
    const stored = part.schedules?.find(id)
    if (stored !== undefined) return { part, stored }
  }
  return undefined
}

/** The log that takes a new schedule: the first partition, or else the node's own log. Undefined if another node has it. */
function homeOf(
  host: ScheduleCallHost,
  topic: Topic,
  { shard }: ChangeCall,
): TopicPart | undefined {
  if (topic.router === undefined && shard === undefined) return topic.own
  const part = host.replication?.coordinator?.shards.led.get(shard ?? -1)?.find(topic.name)
  return part !== undefined && topic.parts.includes(part) ? part : undefined
}

function checkWritable(topic: Topic, part: TopicPart): void {
  // This refuses a partitioned topic on a node that runs without replication.
  topic.openPublisher()
  if (!mayWrite(part)) throw logIsMoving()
}

function logIsMoving(): CallError {
  return new CallError(503, 'INCOMPLETE', 'its log is opening or moving')
}

/** Whether an earlier attempt of the call has reached this log, even if it has changed nothing. */
function hasSeen({ intake }: TopicPart, call: ChangeCall): boolean {
  const key = callKeyOf(tokenOf(call))
  return key !== undefined && intake.findCall(key) > 0
}

/** The answer to an earlier attempt of the call, if that has made a change. */
function repeatedIn({ parts }: Topic, call: ChangeCall): NodeAnswer | undefined {
  const key = callKeyOf(tokenOf(call))
  if (key === undefined) return undefined
  for (const { schedules } of parts) {
    const kind = schedules?.resultOf(key)
    if (kind !== undefined && kind !== 'advanced') return answer('done', kind)
  }
  return undefined
}

/** Qualified, so that a caller who uses a token for another call gets no false `done`. */
function tokenOf({ op, id, token }: ChangeCall): string | undefined {
  return token === undefined ? undefined : `${op} ${id} ${token}`
}

function answer(outcome: NodeAnswer['outcome'], result: ScheduleResult): NodeAnswer {
  return { outcome, scope: 'cluster', result }
}

function absent(): NodeAnswer {
  return answer('absent', 'not_found')
}
