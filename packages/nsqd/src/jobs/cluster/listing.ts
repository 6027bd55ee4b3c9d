// Lists a channel's jobs in pages, by merging what each log of each node has. See docs/dev/jobs.md#listing-jobs.

import type { Clock } from '@tsq/broker'
import type { JobView, ListCall } from '@tsq/protocol'
import { whereWarnings } from '@tsq/protocol/values'

import { type LogJobs, type NodeReply, refused } from '../node-call.ts'
import { DEFAULT_BODY_BYTES } from '../operations/pages.ts'
import { isMessageId, timeoutOf } from '../parse.ts'
import type { Nodes } from './nodes.ts'
import { askAll, unlessAlone } from './survey.ts'

const DEFAULT_LIMIT = 100
const MAX_PAGE_BYTES = 16 * 1024 * 1024
const MAX_SEARCH_MS = 5_000
/** A message id begins with this many digits that name its log. */
const LOG_DIGITS = 6
/** The cursor before any position. It names a log that does not exist. */
const START = '0'.repeat(16)

/** One log's page, and how many of its jobs have been taken. */
interface Source extends LogJobs {
  readonly node: string | undefined
  taken: number
}

export async function listJobs(clock: Clock, nodes: Nodes, call: ListCall): Promise<NodeReply> {
  const { state, limit = DEFAULT_LIMIT, max_bytes = DEFAULT_BODY_BYTES } = call
  const ids =
    call.after === undefined ? [] : Buffer.from(call.after, 'base64url').toString().split(',')
  if (!ids.every(isMessageId))
    return refused(400, 'INVALID_CALL', 'after must be the "next" of an earlier page')
  const refusal = await unlessAlone(nodes)
  if (refusal !== undefined) return refusal
  /** The last id of each log. The logs of a replicated cluster have distinct ids, wherever they move. */
  const positions = new Map(ids.map((id) => [id.slice(0, LOG_DIGITS), id]))
  const advance = (id: string): void => void positions.set(id.slice(0, LOG_DIGITS), id)
  // Half of the call's time is left for the last round.
  const endMs = clock.now() + Math.min(MAX_SEARCH_MS, timeoutOf(call) / 2)
  const jobs: JobView[] = []
  const gaps = new Set<string>()
  let bytes = 0
  let hasMore = false
  let keepsRecords = false
  const isFull = (): boolean => jobs.length >= limit || bytes >= MAX_PAGE_BYTES
  do {
    const wanted = { after: [...positions.values()], limit: limit - jobs.length, max_bytes }
    const survey = await askAll(nodes, { ...call, ...wanted, op: 'pages' })
    const sources = survey.answers.flatMap(({ logs }, at) => {
      const node = nodes.isReplicated ? survey.answerers[at]!.address : undefined
      return logs!.map((log) => ({ ...log, node, taken: 0 }))
    })
    // A list may lack a part and says so, but is never empty for that reason.
    const isEmpty = jobs.length === 0 && !sources.some((one) => one.more || one.entries.length > 0)
    const failure = isEmpty ? await survey.failure() : undefined
    if (failure !== undefined) return failure
    if (!isEmpty) for (const gap of await survey.gaps()) gaps.add(gap)
    keepsRecords ||= survey.answers.some((one) => one.keeps_records)
    while (!isFull()) {
      const next = nextOf(sources, state === 'finished')
      if (next === undefined) break
      const { position, job } = next.entries[next.taken++]!
      jobs.push(next.node === undefined ? job : { ...job, node: next.node })
      bytes += Math.min(job.body_bytes ?? 0, max_bytes) + (job.headers_json?.length ?? 0)
      bytes += (job.result_json ?? job.progress_json ?? '').length
      advance(position)
    }
    for (const { last, taken, entries } of sources)
      if (taken === entries.length && last !== undefined) advance(last)
    hasMore = sources.some((one) => one.more || one.taken < one.entries.length)
  } while (hasMore && !isFull() && clock.now() < endMs)
  if (state === 'finished' && !keepsRecords)
    gaps.add(
      `channel ${call.channel} keeps no records: set keep_finished, or keepFinished of its Queue`,
    )
  if (hasMore && !isFull())
    gaps.add('the search has reached its time limit; the next page continues it')
  const cursor = Buffer.from([...positions.values()].join() || START).toString('base64url')
  return {
    outcome: 'unchanged',
    scope: 'cluster',
    page: {
      jobs,
      next: hasMore ? cursor : undefined,
      complete: gaps.size === 0,
      warnings: [...whereWarnings(call.where), ...gaps],
    },
  }
}

/** The source whose next job is the oldest, or the newest. Sorting would lose a log's own order if its clock was set back. */
function nextOf(sources: readonly Source[], isNewestFirst: boolean): Source | undefined {
  const timeOf = (one: Source): number => (isNewestFirst ? -1 : 1) * one.entries[one.taken]!.time
  let next: Source | undefined
  for (const one of sources) {
    if (one.taken < one.entries.length && (next === undefined || timeOf(one) < timeOf(next)))
      next = one
  }
  return next
}
