// The headers that `priorities` and `message_retries` read, as the models publish them.

import type { Random } from '@tsq/testing'

export interface JobHeaders {
  readonly '##priority'?: string | undefined
  readonly '##max_attempts'?: string | undefined
  readonly '##retry'?: string | undefined
}

/** The most that such headers add to the size of a stored message. */
export const MAX_JOB_HEADER_BYTES = 70

export function randomJobHeaders(random: Random): JobHeaders {
  return {
    '##priority': random.pick([undefined, '-2', '-1', '0', '1', '10']),
    '##max_attempts': random.pick([undefined, undefined, '0', '1', '2', '4']),
    '##retry': random.pick([undefined, undefined, 'off', '500ms..3000ms']),
  }
}

export function priorityOf(headers: JobHeaders): number {
  return Number(headers['##priority'] ?? 0)
}
