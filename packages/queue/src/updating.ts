// Changes some options of a pending job, and keeps the others. nsqd's messages never change, so the
// job is read and then replaced. nsqd applies that replacement only to the message that was read.
// Otherwise it could bring back a job that has run or was cancelled, or undo another update.

import type { OutboxJobs } from '@tsq/outbox'
import { DUE_HEADER, DUE_IN_HEADER, parseExactJson, RUN_TIME_HEADER } from '@tsq/protocol'

import { JOB_ADVICE } from './arguments/advice.ts'
import { familyInRow } from './children.ts'
import { Unsettled } from './connection/failures.ts'
import type { QueueConnector } from './connector.ts'
import { replacementOf } from './job-calls.ts'
import { deliveryOf, type NewJob } from './new-job.ts'
import { refuse } from './options.ts'
import type { JobChanges, UpdateResult } from './support-types.ts'

/** For each option, the header that stores it. */
const HEADER_FOR = {
  priority: '##priority',
  attempts: '##max_attempts',
  retry: '##retry',
  maxRunTime: RUN_TIME_HEADER,
} as const
export const CHANGES = ['data', 'delay', ...Object.keys(HEADER_FOR)]
export const CHANGE_ADVICE = {
  ...JOB_ADVICE,
  'id name key': 'to change that, add the job again with replace: true',
}

const IN_FAMILY =
  'is a parent or a child, and an update would take it out of its family; add the parent again with replace: true'

/** How often a job's row is read again because another call has changed it. */
const MAX_ROW_READS = 20

export interface Update {
  readonly changes: JobChanges
  /** The job that `changes` would give by themselves. */
  readonly changed: NewJob
  /** Rejects if the new data does not suit a job with this name. */
  readonly validateFor?: (name: unknown) => Promise<unknown> | undefined
  /** Called if the job was due, and has lost its place although the caller has not asked for a delay. */
  readonly onMoved?: (key: string | undefined) => void
}

/** Updates a job that is in the outbox, by adding its replacement there. Undefined if it has no row. */
export async function updateRow(
  outbox: OutboxJobs,
  { changes, changed, validateFor, onMoved }: Update,
): Promise<'outbox' | 'not_found' | undefined> {
  const { id } = changed
  const changesOnlyDelay = Object.entries(changes).every(
    ([name, value]) => name === 'delay' || value === undefined,
  )
  for (let reads = 0; reads < MAX_ROW_READS; reads++) {
    const row = (await outbox.read([id])).get(id)
    if (row === undefined) return undefined
    if (row.isCancelled) return 'not_found'
    const delayMs = changes.delay === undefined ? row.delayMs || undefined : changed.delayMs
    // The job is due already. A replacement could only make it run twice.
    if (changesOnlyDelay && delayMs === undefined && row.delayMs === 0) return 'outbox'
    if (familyInRow(row) !== undefined) refuse(`job ${id} ${IN_FAMILY}`)
    await validateFor?.(row.headers['name'])
    const body = changes.data === undefined ? row.body : changed.body
    if (body === undefined) refuse(`job ${id} has binary data, so an update must replace that too`)
    const headers = { ...keptOf(row.headers, changes, ['##added']), ...changed.headers }
    if (!(await outbox.replaceRow(row, { id, key: row.key, body, delayMs, headers }))) continue
    if (row.delayMs === 0 && delayMs === undefined) onMoved?.(row.key)
    return 'outbox'
  }
  throw new Error(`job ${id} is not updated: it keeps changing in the outbox`)
}

export function updateJob(
  connector: QueueConnector,
  { changes, changed, validateFor, onMoved }: Update,
): Promise<UpdateResult> {
  const { id } = changed
  const { topic, channel, maxMessageBytes } = connector
  const find = {
    op: 'find',
    topic,
    channel,
    id,
    max_bytes: maxMessageBytes,
    headers: true,
  } as const
  return connector.request(async ({ caller }): Promise<UpdateResult> => {
    const { job, result: state } = await caller.ask(find)
    if (job?.state !== 'waiting' && job?.state !== 'delayed') return state as UpdateResult
    // Such a job is stored only for other channels.
    if (job.attempts === undefined) return 'not_found'
    if (job.children !== undefined || job.parent !== undefined) refuse(`job ${id} ${IN_FAMILY}`)
    const headers = parseExactJson(job.headers_json ?? '{}') as Record<string, unknown>
    if (String(headers['##id']) !== id) refuse(`job ${id} was added without an id of its own`)
    const keepsData = changes.data === undefined
    if (keepsData && job.body_bytes! > maxMessageBytes)
      refuse(`job ${id} is larger than the option maxMessageBytes`)
    await validateFor?.(job.name)
    const due = job.state === 'delayed' && job.due !== undefined ? new Date(job.due) : undefined
    const { delayMs, headers: timing } = deliveryOf(connector, { delay: changes.delay ?? due })
    const kept = keptOf(headers, changes)
    // A retry of the add is recognized by how far ahead that call's time was.
    const ahead = DUE_IN_HEADER in kept && { [DUE_IN_HEADER]: kept[DUE_IN_HEADER] }
    const replacement = {
      ...replacementOf(connector, {
        id,
        key: job.key,
        delayMs,
        headers: { ...kept, ...changed.headers, ...timing, ...ahead },
      }),
      ...(keepsData ? { body: job.body, body_base64: job.body_base64 } : { body: changed.body }),
      if_id: job.message_id,
      after_run: job.running && true,
    }
    // This request is repeated by itself, so that its token shows whether an attempt has succeeded.
    const { result } = await connector.call(replacement, delayMs)
    if (result === 'changed' || result === 'running')
      throw new Unsettled(`job ${id} keeps changing`)
    // A job that waits for a retry holds up its key, whereas one that was added with a delay does not.
    const hadPlace = job.state === 'waiting' || job.attempts > 0
    if (hadPlace && changed.delayMs === undefined) onMoved?.(job.key)
    return 'updated'
  }, changed.delayMs)
}

/** The other headers that begin with `##` describe one publish, and not the job. */
function keptOf(
  headers: Readonly<Record<string, unknown>>,
  changes: JobChanges,
  also: readonly string[] = [],
): object {
  const kept = new Set<string>(['##ttl', ...also])
  if (changes.delay === undefined) kept.add(DUE_HEADER).add(DUE_IN_HEADER)
  for (const [option, header] of Object.entries(HEADER_FOR))
    if (changes[option as keyof JobChanges] === undefined) kept.add(header)
  const all = Object.entries(headers)
  return Object.fromEntries(all.filter(([name]) => !name.startsWith('##') || kept.has(name)))
}
