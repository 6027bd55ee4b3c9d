// Describes why a message was dead-lettered.

import type { DeadChoice, PeekedMessage } from '../../../../src/api.ts'
import { commandLine } from '../settings.ts'

export interface DeadLetterCause {
  /** The value of the `##dead_why` header. */
  readonly why: string
  readonly sentence: string
  /** The error that the consumer reported; empty if none. */
  readonly error: string
  readonly attempts: string
  /** Unix milliseconds; undefined if the header is missing. */
  readonly at: number | undefined
}

const SENTENCES: Readonly<Record<string, string>> = {
  requeued: 'Its consumer requeued it',
  rejected: 'Its consumer rejected it',
  'timed out': 'Its consumer did not respond in time',
  'connection lost': 'Its consumer lost the connection',
  'child failed': 'One of its children failed, so it was not delivered',
  expired: 'It expired before a consumer finished it',
}

export function causeOf({ headers = {} }: Pick<PeekedMessage, 'headers'>): DeadLetterCause {
  const why = textOf(headers['##dead_why'])
  const attempts = textOf(headers['##dead_attempts'])
  const at = Date.parse(textOf(headers['##dead_at']))
  const by = textOf(headers['##dead_by'])
  const end = Object.hasOwn(SENTENCES, why) ? SENTENCES[why]! : 'It was dead-lettered'
  const what = by === '' ? end : end.replace('Its consumer', () => `Its consumer ${by}`)
  const limit = why === 'rejected' ? '' : ', the last one allowed'
  return {
    why: why || 'unknown',
    sentence:
      attempts === '' || why === 'expired'
        ? `${what}.`
        : `${what} at delivery ${attempts}${limit}.`,
    error: textOf(headers['##dead_error']),
    attempts,
    at: Number.isNaN(at) ? undefined : at,
  }
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** @param some the selected dead letters; empty for all that match the filter. */
export function returnCommand(
  topic: string,
  channel: string,
  { why, where }: DeadChoice,
  some: readonly Pick<PeekedMessage, 'id'>[],
): string {
  const words = ['tsq', 'dead', 'return']
  if (some.length === 0) {
    if (why !== undefined) words.push(`--why=${why}`)
    if (where !== undefined) words.push(`--where=${where}`)
  }
  const ids = some.map(({ id }) => id).join(',')
  return commandLine([...words, topic, channel, ...(ids === '' ? [] : [ids])])
}
