import type { JobHeaders } from '../support/job-headers.ts'
import type { Sized } from './drops.ts'
import type { Span } from './job-options.ts'

export interface Message extends Sized {
  readonly body: string
  readonly headers: JobHeaders
  readonly ttlMs: number
  /** Whether it was published with a delay, so that its place in its key depends on its due time. */
  readonly isDelayed: boolean
  sequence: number
  /** When the delay of its publish or of its last requeue ends, in Unix ms. */
  due: Span
  expiresMs: number
  failures: number
}

/** Whether no other message with the same ordering key can be ahead of this one. */
export function isFirstOfKey(message: Message, unsettled: readonly Message[]): boolean {
  const others = unsettled.filter((other) => other !== message && other.order === message.order)
  const isBehind = (other: Message): boolean =>
    other.sequence > message.sequence && !message.isDelayed
  return message.order === undefined || others.every(isBehind)
}
