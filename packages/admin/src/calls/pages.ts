// Merges the pages of nodes that do not replicate. The merged page's `next` has each node's own.

import {
  isObject,
  type JobAnswer,
  type JobCall,
  type JobPageView,
  type JobView,
  type ListCall,
} from '@tsq/protocol'

import { invalid } from '../api/arguments.ts'
import type { OnNode } from '../api/operation.ts'

const PREFIX = 'nodes.'
const DEFAULT_LIMIT = 100
const MAX_PAGE_BYTES = 16 * 1024 * 1024
const BAD_CURSOR = 'after must be the "next" of an earlier page'

/** Whether the call continues a list that was merged from several nodes. */
export function spansNodes(call: JobCall): boolean {
  return call.op === 'list' && typeof call.after === 'string' && call.after.startsWith(PREFIX)
}

export class NodePages {
  readonly #call: ListCall
  /** For each node its `after`, or null if it has no more jobs. An unlisted node begins at its start. */
  readonly #positions: Map<string, string | null>

  /** @throws {AdminError} `INVALID_ARGUMENT` */
  constructor(call: ListCall) {
    this.#call = call
    this.#positions = new Map(spansNodes(call) ? positionsIn(call.after!) : [])
  }

  get hasEndedNodes(): boolean {
    return [...this.#positions.values()].includes(null)
  }

  /** Undefined if the node has no more jobs. @param isOnly whether no other node is asked. */
  callFor(node: string, isOnly: boolean): ListCall | undefined {
    const call = this.#call
    if (call.after !== undefined && !spansNodes(call))
      return isOnly ? call : invalid(`${BAD_CURSOR}, with the same nodes`)
    const after = this.#positions.get(node)
    return after === null ? undefined : { ...call, after }
  }

  /** @param gaps says which nodes have not answered. */
  async merge(
    answers: readonly OnNode<JobAnswer>[],
    gaps: readonly string[],
    ask: (node: string, call: ListCall) => Promise<JobAnswer>,
  ): Promise<JobPageView> {
    const taken = new Set(this.#merged(answers.map(({ page }) => page!)))
    // A node's `next` follows its whole page. So a node whose page does not fit is asked for less.
    const pages = await Promise.all(
      answers.map(async ({ node, page }): Promise<JobPageView> => {
        const limit = page!.jobs.filter((job) => taken.has(job)).length
        const call = this.callFor(node, true)!
        if (limit === 0 && page!.jobs.length > 0) return { ...page!, jobs: [], next: '' }
        const own =
          limit === page!.jobs.length ? page! : (await ask(node, { ...call, limit })).page!
        this.#positions.set(node, own.next ?? null)
        return own
      }),
    )
    const cursor = Buffer.from(JSON.stringify(Object.fromEntries(this.#positions)))
    const hasMore = pages.some(({ next }) => next !== undefined)
    return {
      jobs: this.#merged(pages, Infinity),
      next: hasMore ? PREFIX + cursor.toString('base64url') : undefined,
      complete: gaps.length === 0 && pages.every(({ complete }) => complete),
      warnings: [...new Set([...pages.flatMap(({ warnings }) => warnings), ...gaps])],
    }
  }

  /** Sorting would lose a node's own order if its clock was set back. */
  #merged(pages: readonly JobPageView[], maxBytes = MAX_PAGE_BYTES): JobView[] {
    const { state, limit = DEFAULT_LIMIT } = this.#call
    const timeOf = (job: JobView): number =>
      state === 'finished' ? -job.finished! : (job.died ?? job.published ?? job.added ?? 0)
    let lists = pages.map(({ jobs }) => jobs.toReversed())
    const merged: JobView[] = []
    for (let bytes = 0; merged.length < limit && bytes < maxBytes;) {
      lists = lists.filter((list) => list.length > 0)
      if (lists.length === 0) break
      const first = lists.reduce((a, b) => (timeOf(b.at(-1)!) < timeOf(a.at(-1)!) ? b : a))
      const job = first.pop()!
      merged.push(job)
      bytes += (job.body ?? job.body_base64 ?? '').length
      bytes += (job.result_json ?? job.progress_json ?? '').length
    }
    return merged
  }
}

function positionsIn(cursor: string): [string, string | null][] {
  let parsed: unknown
  try {
    parsed = JSON.parse(Buffer.from(cursor.slice(PREFIX.length), 'base64url').toString())
  } catch {
    invalid(BAD_CURSOR)
  }
  if (!isObject(parsed)) invalid(BAD_CURSOR)
  return Object.entries(parsed).map(([node, after]) =>
    after === null || typeof after === 'string' ? [node, after] : invalid(BAD_CURSOR),
  )
}
