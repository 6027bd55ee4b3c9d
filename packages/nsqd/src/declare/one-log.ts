// A queue is one log. See docs/dev/jobs.md#a-queue-is-one-log.

import { isOfQueue } from '@tsq/broker'

import type { Values, Wanted } from './merge.ts'

/** Lowers a queue's partition count to one. A refusal would keep the application from starting. */
export function withOnePartition(wanted: Wanted, warnings: string[]): Wanted {
  const { settings, defaults } = wanted
  if (!isOfQueue({ ...defaults, ...settings })) return wanted
  if (isSpread(settings))
    warnings.push(`partitions=${settings['partitions']} is not applied: a queue has one partition`)
  return { ...wanted, settings: lowered(settings), defaults: lowered(defaults) }
}

function lowered(values: Values): Values {
  return isSpread(values) ? { ...values, partitions: 1 } : values
}

function isSpread(values: Values): boolean {
  return Number(values['partitions']) > 1
}
