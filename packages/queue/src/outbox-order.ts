// Finds the jobs that would overtake a row in the outbox with the same `orderBy` value.

import { valueInBody } from '@tsq/admin/api'
import type { OutboxJobs } from '@tsq/outbox'
import { isBeyondOnePointer } from '@tsq/protocol'

import type { NewJob } from './new-job.ts'

/** @param diverted the jobs of the same call that become rows because of their ids. */
export async function jobsBehindRows(
  outbox: OutboxJobs,
  orderBy: string,
  jobs: readonly NewJob[],
  diverted: readonly NewJob[],
): Promise<NewJob[]> {
  const keyOf = (job: NewJob): string | undefined => {
    // A delayed job is exempt from its key's order.
    if (job.delayMs) return undefined
    if (job.key !== undefined || orderBy === 'key') return job.key
    return isBeyondOnePointer(orderBy) ? '' : valueInBody(orderBy, job.body)
  }
  const keys = new Set(jobs.map(keyOf).filter((key) => key !== undefined))
  if (keys.size === 0) return []
  const held = await outbox.keysWithRows([...keys], orderBy !== 'key')
  for (const key of diverted.map(keyOf)) if (key !== undefined) held.add(key)
  return jobs.filter((job) => held.has(keyOf(job)!))
}
