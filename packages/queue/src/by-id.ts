// Finds, cancels and replaces a job in nsqd.

import { randomUUID } from 'node:crypto'

import {
  type Admin,
  AdminError,
  type AdminResult,
  lacksOnlyDeparted,
  lookUpMessage,
  type MessageInChannel,
  type MessageStatus,
  type PublishId,
} from '@tsq/admin/api'
import { canRetryHelp } from '@tsq/daemon/error-codes'
import type { JobWrite } from '@tsq/outbox'
import { addedMsOf, parseInteger } from '@tsq/protocol'

import { failureOf, ignoreDeparted, type QueueConnector, Unsettled } from './connector.ts'
import type { AddResult, CancelResult, FoundJob } from './types.ts'

type StoredJob = FoundJob & { readonly state: Exclude<FoundJob['state'], 'outbox'> }
/** A job with the id of its message, or of the message that its dead letter was made of. */
type Located = {
  readonly job: StoredJob
  readonly messageId: string
  readonly node: string
  readonly message: Pick<MessageStatus, 'body' | 'bodyBytes' | 'headers'>
}
export const STATES = {
  waiting: 'waiting',
  deferred: 'delayed',
  in_flight: 'running',
  finished: 'finished',
  dead: 'dead',
} as const

/** Whether a cancellation or a replacement would still remove the job. */
export function hasNotStarted(job: FoundJob | undefined): boolean {
  return job?.state === 'waiting' || job?.state === 'delayed'
}

export function findJob(
  connector: QueueConnector,
  topic: string,
  id: string,
): Promise<StoredJob | undefined> {
  return connector.request((admin) => find(admin, topic, connector, id))
}

export async function find(
  admin: Admin,
  topic: string,
  connector: QueueConnector,
  id: string,
): Promise<StoredJob | undefined> {
  return (await locate(admin, topic, connector, id))?.job
}

export async function locate(
  admin: Admin,
  topic: string,
  connector: QueueConnector,
  id: string,
): Promise<Located | undefined> {
  const { channel, maxMessageBytes } = connector
  const found = await byEitherId(id, async (target) => {
    const lookup = await lookUpMessage(admin, topic, target, { channel, maxBytes: maxMessageBytes })
    if (lookup.kind !== 'found') throw lookup.error
    return lookup.result
  })
  if (found === undefined) return undefined
  const [own] = found.channels
  // A job that is stored but in no channel waits in its topic, which may be paused.
  const state = own ? STATES[own.state] : found.stored ? 'waiting' : undefined
  if (state === undefined) return undefined
  // Several nodes may have had a job with this id, and without a record all must agree.
  const isCompleted = found.channels.every(({ completed }) => completed)
  const job = {
    id,
    state,
    ...(state === 'finished' &&
      own?.record === undefined &&
      ({ outcome: isCompleted ? 'completed' : 'unknown' } as const)),
    data: dataOf(found.body?.toString()),
    attempts: own?.attempts,
    due: state === 'delayed' && own?.due !== undefined ? new Date(own.due) : undefined,
    error: own?.error,
    ...labelsOf(found.headers),
    ...runsOf(own ?? { state: 'waiting' }, found.headers, found.publishedMs),
    ...(own && recordedOf(own)),
  }
  return { job, messageId: found.id ?? id, node: found.nodes[0]!.node, message: found }
}

/** A job's interruptions, and its times if it is pending or dead. */
export function runsOf(
  {
    state,
    interruptions,
    startedMs,
  }: Pick<MessageInChannel, 'state' | 'interruptions' | 'startedMs'>,
  headers: MessageStatus['headers'],
  publishedMs: number | undefined,
): Partial<StoredJob> {
  const dead = state === 'dead' ? headers : undefined
  const isPending = state !== 'dead' && state !== 'finished'
  const added = dateOf(
    isPending ? addedMsOf(headers?.['##added'], publishedMs) : dead?.['##dead_added'],
  )
  const started = dateOf(startedMs ?? dead?.['##dead_started'])
  const died = dateOf(dead?.['##dead_at'])
  return {
    ...(interruptions !== undefined && { interruptions }),
    ...(added && { added }),
    ...(started && { started }),
    ...(died && { died }),
  }
}

function dateOf(time: unknown): Date | undefined {
  return typeof time === 'string' || typeof time === 'number' ? new Date(time) : undefined
}

/** What a job's record says, if it has one. */
export function recordedOf({
  record,
  client,
}: Pick<MessageInChannel, 'record' | 'client'>): Partial<StoredJob> {
  if (record === undefined) return {}
  const { outcome, added, started, finished, repeat } = record
  return {
    ...(outcome === 'completed' || outcome === 'unknown' ? { outcome } : { state: outcome }),
    added: new Date(added),
    ...(started !== undefined && { started: new Date(started) }),
    finished: new Date(finished),
    ...(repeat !== undefined && { repeat }),
    ...(client !== undefined && { worker: client }),
  }
}

/** The name, the key and the priority in a job's headers, if it has them. */
export function labelsOf(
  headers: Readonly<Record<string, unknown>> = {},
): Pick<FoundJob, 'name' | 'key' | 'priority'> {
  const { name, '##key': key } = headers
  const priority = parseInteger(String(headers['##priority']))
  return {
    ...(typeof name === 'string' && { name }),
    ...(typeof key === 'string' && { key }),
    ...(priority !== undefined && { priority }),
  }
}

export function isMessageId(id: string): boolean {
  return /^[0-9a-f]{16}$/.test(id)
}

/**
 * Sends a request for a job, and resolves to undefined if nsqd does not know it. A job from a
 * schedule or another client may have no id of its own, and then goes by nsqd's.
 */
export async function byEitherId<T>(
  id: string,
  send: (target: string | PublishId) => Promise<T>,
): Promise<T | undefined> {
  let unknown: AdminError | undefined
  for (const target of [{ publishId: id }, ...(isMessageId(id) ? [id] : [])]) {
    try {
      return await send(target)
    } catch (error) {
      // A stopped node does not matter if a running one has the job under its other id.
      if (lacksOnlyDeparted(error)) unknown ??= error
      else if (!(error instanceof AdminError) || error.code !== 'MESSAGE_NOT_FOUND') throw error
    }
  }
  if (unknown !== undefined) throw unknown
  return undefined
}

/** @param isInOutbox whether the outbox has the cancellation too, so that the relay brings it to a stopped node. */
export async function cancelJob(
  connector: QueueConnector,
  topic: string,
  id: string,
  isInOutbox: boolean,
): Promise<CancelResult> {
  const { channel } = connector
  /** The attempts that have failed, but may have cancelled the job. */
  const doubtful: AdminResult[] = []
  const note = (result: AdminResult | undefined): void => {
    if (result?.failed.some(mayHaveArrived)) doubtful.push(result)
  }
  const attempt = async (admin: Admin): Promise<CancelResult> => {
    const result = await byEitherId(id, async (target) => {
      // Up to nsqd 0.6.0, cancelling by nsqd's id needs the permission `manage`, which a queue usually
      // lacks. So that is tried only for a message that exists.
      if (typeof target === 'string') await admin.findMessage(topic, target, { channel })
      return admin.cancel(topic, target).catch((error: unknown) => {
        if (error instanceof AdminError) note(error.result)
        throw error
      })
    })
    if (result?.cancelled.includes(channel)) return 'cancelled'
    note(result)
    if (result?.ok === false) throw failureOf(result)
    const state = (await find(admin, topic, connector, id))?.state ?? 'not_found'
    // As without records, only the call that has cancelled a job resolves to `cancelled`.
    if (state === 'cancelled' || state === 'replaced' || state === 'expired' || state === 'dropped')
      return 'not_found'
    if (state !== 'waiting' && state !== 'delayed') return state
    // The job became cancellable between the two requests: its run failed, or it was just added.
    throw new Unsettled(`job ${id} is ${state}, but nsqd did not cancel it`)
  }
  const outcome = await connector.request(async (admin) =>
    isInOutbox ? ((await attempt(admin).catch(ignoreDeparted)) ?? 'outbox') : attempt(admin),
  )
  const last = doubtful.at(-1)
  // A cancelled job is unknown to nsqd, or counts as finished while another channel runs it.
  if (last === undefined || (outcome !== 'not_found' && outcome !== 'finished')) return outcome
  throw new AdminError(
    'INCOMPLETE',
    `job ${id} is not pending, but it is unknown whether this call has cancelled it: ${failureOf(last).message}`,
    last,
  )
}

/** Whether an nsqd may have acted on a request that has failed. A final refusal changes nothing. */
function mayHaveArrived({ kind, code, isUnsent }: AdminResult['failed'][number]): boolean {
  return kind === 'nsqd' && isUnsent !== true && canRetryHelp(code)
}

export async function replaceJob(
  connector: QueueConnector,
  topic: string,
  { id, body, key, delayMs, headers }: JobWrite,
): Promise<AddResult> {
  const options = {
    key,
    delayMs,
    headers,
    token: randomUUID(),
    afterRun: headers?.['##after'] !== undefined,
  }
  // A replacement that meets no job adds one, so it cannot be repeated until a node returns.
  if (await connector.hasStoppedNode()) await waitForHolder(connector, topic, id)
  const { result, departed } = await connector.request(
    (admin) => admin.replace(topic, id, body!, options),
    delayMs,
  )
  // `duplicate` means that nsqd has seen the token, so an earlier attempt of this call succeeded.
  // `changed` needs the option `ifId`.
  const status = result === 'added' || result === 'running' ? result : 'replaced'
  if (departed === undefined) return { id, status }
  connector.warn(
    `job ${id} is added, but may not have replaced an earlier one; ${departed.warning}`,
  )
  return { id, status, complete: false }
}

/**
 * Waits until it is known which node has the job, or a stopped one has stayed away for `timeoutMs`.
 * Unlike `find`, this needs no permission to subscribe.
 */
async function waitForHolder(
  connector: QueueConnector,
  topic: string,
  publishId: string,
): Promise<void> {
  try {
    await connector.request(async (admin) => {
      const result = await admin.cancel(topic, { publishId }, { dryRun: true })
      if (result.departed !== undefined) throw failureOf(result)
    })
  } catch (error) {
    if (!(error instanceof AdminError) || error.code !== 'MESSAGE_NOT_FOUND') ignoreDeparted(error)
  }
}

/** Parses a job's body. Returns undefined if it is not JSON, as another client's may not be. */
export function dataOf(text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : JSON.parse(text)
  } catch {
    return undefined
  }
}
