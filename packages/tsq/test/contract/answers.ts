// Reduces results to what must be equal everywhere. Message ids, times and the names of nodes are not.

import { AdminError } from '@tsq/admin/api'
import { IdTakenError } from '@tsq/client'
import type { FoundJob } from '@tsq/queue'

import type { Data } from './script.ts'

/** A message or job, as it was found, listed or delivered. */
export interface Seen {
  readonly id?: string | undefined
  /** The option `key`, which an update of the data does not change. */
  readonly key?: string | undefined
  readonly data?: Data | undefined
  readonly state?: string | undefined
  readonly attempts?: number | undefined
  readonly outcome?: string | undefined
  readonly error?: string | undefined
  readonly hasRecord?: boolean | undefined
  readonly channel?: string | undefined
  readonly result?: unknown
  readonly progress?: unknown
  readonly stopping?: boolean | undefined
  readonly children?: FoundJob['children']
  readonly parent?: string | undefined
}

export interface Answer {
  readonly value?: unknown
  readonly found?: readonly Seen[]
  readonly listed?: readonly Seen[]
  readonly delivered?: readonly Seen[]
  /** The code with which the call has failed. */
  readonly failure?: string
  /** The failure's message, which is printed but not compared. */
  readonly text?: string
}

/** A schedule's job goes by its message id. */
export function publishIdOf(id: string | undefined): string | undefined {
  return /^[0-9a-f]{16}$/.test(id ?? '') ? undefined : id
}

export function seenOf(job: FoundJob<Data>): Seen {
  const { id, key, data, state, attempts, outcome, finished, result, progress } = job
  // The error of a parent names its failed child by a message id.
  const error = job.error?.replace(/^child [0-9a-f]{16}/, 'child')
  const hasRecord = finished !== undefined
  const reports = {
    result,
    progress,
    stopping: job.stopping,
    children: job.children,
    parent: job.parent,
  }
  return { id: publishIdOf(id), key, data, state, attempts, outcome, error, hasRecord, ...reports }
}

export function failureOf(error: unknown): Answer {
  return { failure: codeOf(error), text: (error as Error).message }
}

/** The code of the server, if there is one, since `Admin` and a pool wrap it in different ways. */
function codeOf(error: unknown): string {
  if (error instanceof IdTakenError) return `${error.code} at ${error.indexes.join()}`
  if (error instanceof AdminError && error.code === 'INCOMPLETE') {
    const codes = new Set(error.result?.failed.map(({ code }) => code))
    if (codes.size > 0) return [...codes].toSorted().join()
  }
  const { serverCode, code, name } = error as Record<string, string | undefined>
  return serverCode ?? code ?? name!
}

const UNKNOWN = /UNREACHABLE|INCOMPLETE|ERR_QUEUE_TIMEOUT/

/** Whether the answer says that some node was not heard. */
export function cannotTell({ failure = '', value }: Answer): boolean {
  const results = [value].flat() as ({ complete?: boolean } | undefined)[]
  return UNKNOWN.test(failure) || results.some((one) => one?.complete === false)
}
