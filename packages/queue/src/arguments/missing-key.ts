// Warns if a queue's first job lacks the value by which the queue orders or shares out its jobs.

import { fieldsOf } from '@tsq/protocol'
import { warnOnce } from '@tsq/protocol/calls'

import type { QueueConnector } from '../connector.ts'
import type { NewJob } from '../new-job.ts'

const POINTER_PREFIX = 'json:/'

/**
 * Checks one job only, so that later adds cost nothing. A mistyped path misses the first job too,
 * and nsqd reports a path that stops matching later.
 */
export class MissingKeyCheck {
  #hasChecked = false

  /** Call it once the queue is declared. */
  check(connector: QueueConnector, job: NewJob | undefined): void {
    if (this.#hasChecked || job === undefined) return
    this.#hasChecked = true
    warnOfMissingKey('orderBy', connector.orderBy, job)
    warnOfMissingKey('fairBy', connector.fairBy, job)
  }
}

function warnOfMissingKey(option: string, source: string | undefined, job: NewJob): void {
  if (job.key !== undefined) return
  if (source === 'key' && hasKeyAt('key', job.body))
    warnOnce(
      option,
      `${option}: 'key' reads the option key of add, and not the data; write add(data, { key }), or ${option}: 'json:/key'`,
    )
  const missing = fieldsOf(source ?? '').find(
    (field) =>
      field.startsWith(POINTER_PREFIX) && !hasKeyAt(field.slice(POINTER_PREFIX.length), job.body),
  )
  if (missing !== undefined)
    warnOnce(
      option,
      `a job's data has no string or number at ${JSON.stringify(missing)}, so ${option} does not apply to that job; the path starts at the data, as in 'json:/customer/id' for { customer: { id } }`,
    )
}

/** @param path a JSON pointer without its first slash. */
function hasKeyAt(path: string, body: string): boolean {
  let value: unknown = JSON.parse(body)
  for (const token of path.split('/')) {
    if (typeof value !== 'object' || value === null) return false
    value = (value as Record<string, unknown>)[token.replaceAll('~1', '/').replaceAll('~0', '~')]
  }
  return typeof value === 'string' || typeof value === 'number'
}
