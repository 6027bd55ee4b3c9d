// Jobs with children: how they are sent or written to the outbox, and how a handler reads the children.

import { randomUUID } from 'node:crypto'

import { ArgumentError } from '@tsq/client'
import type { JobWrite } from '@tsq/outbox'
import {
  type ChildJob,
  encodeHeaders,
  type Family,
  FAMILY_HEADER,
  type JobView,
} from '@tsq/protocol'

import { withResultOption } from './arguments/option-names.ts'
import type { QueueConnector } from './connector.ts'
import { foundJobOf } from './found-job.ts'
import type { NewJob } from './new-job.ts'
import { refuse } from './options.ts'
import type { AddResult, EndedChild, QueueOptions } from './types.ts'

/** The most children that one reply has. */
const PAGE = 2_500

/** The children as nsqd takes them. */
export function childJobsOf(children: readonly NewJob[]): ChildJob[] {
  return children.map(({ body, key, delayMs, headers }) => ({
    body,
    headers_json: (headers ?? key) && encodeHeaders({ ...headers, ...(key && { '##key': key }) }),
    delay_ms: delayMs && Math.ceil(delayMs),
  }))
}

/** Adds a job with its children, unless its id is taken. */
export async function addFamily(connector: QueueConnector, job: NewJob): Promise<AddResult> {
  const { id, body, key, headers, children = [] } = job
  const { topic, channel } = connector
  const content = { body, key, headers_json: headers && encodeHeaders(headers) }
  const call = { op: 'add', topic, channel, id, ...content, token: randomUUID() } as const
  const { result } = await connector
    .call({ ...call, children: childJobsOf(children) }, longestDelayIn(children))
    .catch((error: unknown) => Promise.reject(withResultOption(error)))
  return { id, status: result as AddResult['status'] }
}

export function longestDelayIn(jobs: readonly NewJob[]): number {
  return jobs.reduce((longest, { delayMs = 0 }) => Math.max(longest, delayMs), 0)
}

/**
 * A job with children as one row of the outbox. nsqd cannot be asked in a transaction, so the queue's
 * own options must show that it will take the job.
 *
 * @throws {ArgumentError}
 */
export function rowOfFamily(
  connector: QueueConnector,
  { keepResults, settings }: Pick<QueueOptions, 'keepResults' | 'settings'>,
  job: NewJob,
): JobWrite {
  if (connector.orderBy !== undefined)
    refuse(
      'children run side by side and ahead of their parent, so they need a queue without orderBy',
    )
  if (!keepResults && !settings?.['keep_results'])
    refuse('a job with children reads their results, so its queue needs keepResults: true')
  const family: Family = { body: job.body, children: childJobsOf(job.children!) }
  const body = JSON.stringify(family)
  const [bytes, max] = [Buffer.byteLength(body), connector.maxMessageBytes]
  if (bytes > max) {
    const text = `job with children too big ${bytes} > ${max}: in the outbox they are one message (see the option maxMessageBytes)`
    throw new ArgumentError('ERR_BODY_TOO_BIG', text)
  }
  return { ...job, body, headers: { ...job.headers, [FAMILY_HEADER]: 'true' } }
}

/** Undefined unless a row of the outbox is a job with children. */
export function familyInRow(row: {
  readonly body: string | undefined
  readonly headers: object
}): Family | undefined {
  return FAMILY_HEADER in row.headers ? (JSON.parse(row.body!) as Family) : undefined
}

/** Ends the run of a parent that has found a child pending again. That is no failure. */
export class ChildIsPending extends Error {
  readonly waitMs: number

  constructor(waitMs: number) {
    super('the job is postponed, because one of its children is being retried')
    this.waitMs = waitMs
  }
}

/** All children of the job with a message id, in their order. @throws {ChildIsPending} */
export async function readChildren(
  connector: QueueConnector,
  messageId: string,
): Promise<EndedChild[]> {
  const { topic, channel, maxMessageBytes } = connector
  const call = { topic, channel, message_id: messageId, max_bytes: maxMessageBytes, limit: PAGE }
  const jobs: JobView[] = []
  let after: string | undefined
  do {
    const { page } = await connector.call({ op: 'children', ...call, after })
    if (page === undefined) throw new Error('cannot read the children: nsqd no longer has the job')
    if (page.wait_ms !== undefined) throw new ChildIsPending(page.wait_ms)
    jobs.push(...page.jobs)
    after = page.next
  } while (after !== undefined)
  return jobs.map(foundJobOf) as EndedChild[]
}
