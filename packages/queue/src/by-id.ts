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
import { addedMsOf, parseExactJson, parseInteger } from '@tsq/protocol'

import { failureOf, ignoreDeparted, type QueueConnector, Unsettled } from './connector.ts'
import type { AddResult, CancelResult, FoundJob } from './types.ts'

type StoredJob = FoundJob & { readonly state: Exclude<FoundJob['state'], 'outbox'> }
/**
 * A job with the id of its message. For a dead job, that is the id of the original message, not of
 * the dead letter.
 */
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
  // A job that is stored but in no channel is waiting in its topic, as when the topic is paused.
  const state = own ? STATES[own.state] : found.stored ? 'waiting' : undefined
  if (state === undefined) return undefined
  // Several nodes may have had a job with this id. Without a finished record, the job counts as
  // completed only if all of them say so.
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

/** A job's number of interruptions, and its times if the job is pending or dead. */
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

/** The fields that come from a job's finished record; empty if the job has no record. */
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

/** The name, the key and the priority in a job's headers, as far as they are present. */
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
 * Sends a request for a job, first by publish id and then by message id. Resolves to undefined if
 * nsqd does not know the job. A job from a schedule or another client may have no publish id, and
 * is then known by the message id that nsqd gave it.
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
      // Try the other id before reporting a stopped node. That node does not matter if a running
      // node has the job under the other id.
      if (lacksOnlyDeparted(error)) unknown ??= error
      else if (!(error instanceof AdminError) || error.code !== 'MESSAGE_NOT_FOUND') throw error
    }
  }
  if (unknown !== undefined) throw unknown
  return undefined
}

/**
 * Cancels a job that has not started, and otherwise reports the job's state.
 *
 * @param isInOutbox whether the outbox has the cancellation too. A stopped node is then no error,
 * because the relay will bring the cancellation to that node.
 */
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
    const result = await byEitherId(id, (target) =>
      admin.cancel(topic, target).catch((error: unknown) => {
        if (error instanceof AdminError) note(error.result)
        throw error
      }),
    )
    if (result?.cancelled.includes(channel)) return 'cancelled'
    note(result)
    if (result?.ok === false) throw failureOf(result)
    const state = (await find(admin, topic, connector, id))?.state ?? 'not_found'
    // Only the call that has cancelled a job resolves to `cancelled`. A later call gets
    // `not_found`, as it would without finished records.
    if (state === 'cancelled' || state === 'replaced' || state === 'expired' || state === 'dropped')
      return 'not_found'
    if (state !== 'waiting' && state !== 'delayed') return state
    // The job became cancellable between the two requests, because its run failed or it was just
    // added. Repeat the attempt.
    throw new Unsettled(`job ${id} is ${state}, but nsqd did not cancel it`)
  }
  const outcome = await connector.request(async (admin) =>
    isInOutbox ? ((await attempt(admin).catch(ignoreDeparted)) ?? 'outbox') : attempt(admin),
  )
  const last = doubtful.at(-1)
  // A failed attempt may have cancelled the job. nsqd would then not know the job, or report it as
  // finished while another channel runs it, so neither outcome can be trusted.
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
    channel: connector.requiredChannel,
  }
  // A replacement that finds no job adds one, so it cannot simply be repeated until a stopped node
  // returns. Wait for that node first.
  if (await connector.hasStoppedNode()) await waitForHolder(connector, topic, id)
  const { result, departed } = await connector.request(
    (admin) => admin.replace(topic, id, body!, options),
    delayMs,
  )
  // `duplicate` means that nsqd has seen the token, so an earlier attempt of this call succeeded.
  // `changed` cannot occur without the option `ifId`.
  const status = result === 'added' || result === 'running' ? result : 'replaced'
  if (departed === undefined) return { id, status }
  connector.warn(
    `job ${id} is added, but may not have replaced an earlier one; ${departed.warning}`,
  )
  return { id, status, complete: false }
}

/**
 * Waits until it is known which node has the job, or a stopped node has stayed away for
 * `timeoutMs`. This uses a dry run of `cancel`, which unlike `find` needs no permission to
 * subscribe.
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

/**
 * Parses a job's body. Returns undefined if the body is not JSON, which another client may have
 * published.
 */
export function dataOf(text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : parseExactJson(text)
  } catch {
    return undefined
  }
}
