// Replaces a pending job: with a new message, or with an edited copy of itself.

import {
  DUE_HEADER,
  DUE_IN_HEADER,
  dueHeaders,
  isPendingState,
  type JobAnswer,
  type JobView,
  parseExactJson,
} from '@tsq/protocol'
import type { PlainTimes } from '@tsq/protocol/calls'

import type { Admin } from '../api/admin.ts'
import { invalid } from '../api/arguments.ts'
import { AdminError } from '../api/error.ts'
import type { Replaced, ReplaceOptions } from '../api/job-types.ts'
import { type AnswerOfNode, jobResult } from '../api/one-job/ask.ts'
import { callJob } from '../api/one-job/call.ts'
import type { TotalResult } from '../api/types.ts'
import { stateText } from './jobs.ts'
import { applied, previewOf, wordsOf } from './report.ts'
import type { Applied, Change, Target } from './types.ts'

/** Enough to tell whether most bodies are JSON. */
const BODY_BYTES = 64 * 1024

/** What `Queue` stores of a job's options. */
const KEPT_HEADERS = ['##priority', '##max_attempts', '##retry', '##max_run_time', '##ttl']

const LOSES_PLACE = 'it loses its place, and waits behind the others'

export interface Replacement extends Target {
  readonly publishId: string
  readonly body: string
}

/** Keeps the earlier message's key, due time, options and headers, except those given. Adds a message if none is pending. */
export function replacing(
  admin: Admin,
  target: Replacement,
  options: PlainTimes<Omit<ReplaceOptions, 'headers'>>,
): Change<TotalResult<Replaced>> {
  const { topic, publishId, body } = target
  const name = `${wordsOf(target).item} ${publishId}`
  return {
    async preview() {
      const adds = `Adds ${name}, because none with this id is pending.`
      const found = await findEarlier(admin, target)
      if (found === undefined) return { effect: 'change', summary: adds, notes: [], gaps: [] }
      const result = jobResult(found, {})
      const job = jobIn(found)
      if (job?.state === 'running') {
        const summary = `Replaces ${name} after its current run, which is not retried if it fails.`
        return previewOf(result, { kind: 'change', summary })
      }
      if (!isEditable(job)) return previewOf(result, { kind: 'change', summary: adds })
      const when = dueText(dueOf(job, options.delayMs))
      return previewOf(result, {
        kind: 'loss',
        summary: `Replaces the data of ${name}, and keeps its options. It is due ${when}.`,
        notes: [job!.state === 'waiting' && LOSES_PLACE],
      })
    },
    async apply() {
      const found = await findEarlier(admin, target)
      const job = found && jobIn(found)
      const kept = job && { ...inheritedFrom(job, options.delayMs), key: options.key ?? job.key }
      const result = await admin.replace(topic, publishId, body, { ...options, ...kept })
      const hasMoved =
        result.result === 'replaced' && job?.state === 'waiting' && kept?.key !== undefined
      const moved = hasMoved ? [`${name} is now behind any others with its key`] : []
      return replaced({ ...result, warnings: [...result.warnings, ...moved] }, name)
    },
  }
}

/** @throws {AdminError} if the message may exist but cannot be read, since its replacement would lose its key and due time. */
async function findEarlier(admin: Admin, target: Replacement): Promise<AnswerOfNode | undefined> {
  const found = await find(admin, target).catch((error: unknown) => {
    if (!(error instanceof AdminError)) throw error
    // A message on a stopped node is not replaced. The replacement itself warns of that node.
    if (error.code === 'MESSAGE_NOT_FOUND' || error.result?.departed !== undefined) return undefined
    if (error.code !== 'INCOMPLETE' && error.code !== 'UNREACHABLE') throw error
    const why = `nothing was replaced, because the key, due time and options of ${target.publishId} could not be read: ${error.message}`
    throw new AdminError(error.code, why, error.result)
  })
  const job = found && jobIn(found)
  if (job !== undefined && isPendingState(job.state)) checkNoFamily(job)
  return found
}

export interface Edit extends Replacement {
  /** The message id of the job as the user has seen it. Any other is left alone. */
  readonly ifId: string
  /** From now on. The due time is kept by default. */
  readonly delayMs?: number | undefined
}

/** Keeps the job's key, options and headers, as `Queue.update` does. */
export function editing(admin: Admin, edit: Edit): Change<TotalResult<Replaced>> {
  const { topic, publishId, body, ifId } = edit
  const name = `${wordsOf(edit).item} ${publishId}`
  const read = async () => {
    const found = await find(admin, edit)
    const job = jobIn(found)
    const unchanged = jobResult(found, { result: 'changed', id: undefined } as const)
    if (!isEditable(job)) return { unchanged, obstacle: stateText(job) }
    if (job!.message_id !== ifId)
      return { unchanged, obstacle: 'it has been replaced since you opened it' }
    checkEdit(job!, body)
    return { unchanged, job }
  }
  return {
    async preview() {
      const { unchanged, job, obstacle } = await read()
      if (job === undefined)
        return previewOf(unchanged, {
          kind: 'none',
          summary: `It cannot be replaced: ${obstacle}.`,
        })
      const when = dueText(dueOf(job, edit.delayMs))
      return previewOf(unchanged, {
        kind: 'loss',
        summary: `Replaces the data of ${name}, and keeps its key and options. It is due ${when}.`,
        notes: [
          job.state === 'waiting' && LOSES_PLACE,
          (job.attempts ?? 0) > 0 && 'its attempts start again',
        ],
      })
    },
    async apply() {
      const { unchanged, job, obstacle } = await read()
      if (job === undefined)
        return applied(unchanged, { kind: 'unchanged', summary: `Not replaced: ${obstacle}.` })
      const options = { ...inheritedFrom(job, edit.delayMs), ifId, afterRun: job.running && true }
      return replaced(await admin.replace(topic, publishId, body, options), name)
    },
  }
}

function find(admin: Admin, { topic, publishId }: Replacement) {
  const content = { max_bytes: BODY_BYTES, headers: true }
  return callJob(admin, { op: 'find', topic, publish_id: publishId, ...content })
}

function jobIn({ job, jobs }: JobAnswer): JobView | undefined {
  return jobs?.find(isEditable) ?? job
}

/** In Unix ms, or 0 for at once. The `due` of a running job is its timeout. */
function dueOf(job: JobView | undefined, delayMs: number | undefined): number {
  if (delayMs !== undefined) return Date.now() + delayMs
  return isEditable(job) ? (job!.due ?? 0) : 0
}

function dueText(due: number): string {
  return due > Date.now() ? `at ${new Date(due).toISOString()}` : 'at once'
}

function inheritedFrom(job: JobView, newDelayMs: number | undefined): ReplaceOptions {
  const due = dueOf(job, newDelayMs)
  const now = Date.now()
  const delayMs = Math.max(0, due - now)
  const kept = keptHeaders(job, newDelayMs === undefined && isEditable(job))
  const timing = (delayMs > 0 || newDelayMs !== undefined) && dueHeaders(Math.round(due), now)
  // A retry of the add is recognized by how far ahead that call's time was.
  const ahead = DUE_IN_HEADER in kept && { [DUE_IN_HEADER]: kept[DUE_IN_HEADER] }
  const headers = { ...kept, ...timing, ...ahead }
  return { delayMs, headers, key: job.key }
}

function isEditable(job: JobView | undefined): boolean {
  return job?.state === 'waiting' || job?.state === 'delayed'
}

function checkNoFamily(job: JobView): void {
  if (job.children !== undefined || job.parent !== undefined)
    invalid('it is a parent or a child, and a replacement would take it out of its family')
}

function checkEdit(job: JobView, body: string): void {
  checkNoFamily(job)
  if (job.body === undefined || jsonProblem(job.body) !== undefined) return
  const problem = jsonProblem(body)
  if (problem !== undefined) invalid(`its data is JSON, but the new data is not: ${problem}`)
}

function jsonProblem(text: string): string | undefined {
  try {
    JSON.parse(text)
    return undefined
  } catch (error) {
    // The rest of the parser's message quotes the data, which must stay out of the audit log.
    return (
      /position \d+/.exec((error as Error).message)?.[0].replace(/^/, 'see ') ?? 'check its syntax'
    )
  }
}

/** The other headers that begin with `##` describe one publish, and not the job. */
function keptHeaders(
  { headers_json: json = '{}' }: JobView,
  keepsDueTime: boolean,
): Record<string, unknown> {
  const all = Object.entries(parseExactJson(json) as object)
  const kept = keepsDueTime ? [...KEPT_HEADERS, DUE_HEADER, DUE_IN_HEADER] : KEPT_HEADERS
  return Object.fromEntries(all.filter(([name]) => !name.startsWith('##') || kept.includes(name)))
}

function replaced(result: TotalResult<Replaced>, name: string): Applied<TotalResult<Replaced>> {
  const wordings = {
    replaced: { kind: 'done', summary: `Replaced ${name}.` },
    added: { kind: 'done', summary: `Added ${name}, because none with this id was pending.` },
    duplicate: { kind: 'unchanged', summary: 'Not replaced again: this token was used before.' },
    running: { kind: 'unchanged', summary: 'Not replaced: it is running.' },
    changed: { kind: 'unchanged', summary: 'Not replaced: it has changed since you opened it.' },
  } as const
  return applied(result, wordings[result.result])
}
