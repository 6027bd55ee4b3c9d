// Settings in the shapes that nsqd no longer writes.

import { REQUIRED } from '@tsq/admin/queue-settings'
import { DECLARED, encodeDeclared } from '@tsq/broker'

import type { Values } from '../../src/declare/merge.ts'

/** The overrides that a declaration of these values leaves. */
export function declared(values: Values, record: Values = {}): Values {
  return { ...values, [DECLARED]: encodeDeclared({ ...values, ...record }) }
}

export const QUEUE_TOPIC = declared({ ...REQUIRED, max_delay: '1d' })

/** A queue's channel without `rate_scope`. */
export function queueChannel(values: Values = {}, record: Values = {}): Values {
  return declared({ finish_on_shutdown: 'yes', ...values }, record)
}
