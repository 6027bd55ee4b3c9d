// What nsqd says about the records of `keep_finished`.

import { choice, integer, object, text, type TypeOf } from './fields.ts'
import { onNode, scoped } from './scope.ts'

const OUTCOMES = ['completed', 'cancelled', 'replaced', 'expired', 'dropped', 'unknown'] as const
const REPEATS = ['retry', 'rerun'] as const

export const RECORD = object(
  {
    outcome: choice(
      OUTCOMES,
      'How the message ended. `dropped`: it failed, and its dead letter was discarded. `unknown`: a client has finished it at its limit of attempts, probably without calling its handler.',
    ),
    added: text('When the message was published, in ISO 8601.'),
    finished: text('When the message ended, in ISO 8601.'),
  },
  {
    started: text('When the delivery that finished it began, in ISO 8601.'),
    repeat: choice(REPEATS, 'Present if the message was a returned dead letter, or a rerun.'),
  },
)

export const RECORDS = object(
  { count: integer('How many records there are, whatever the filter.') },
  {
    oldest: integer('When the oldest was written, in Unix milliseconds.'),
    missing_until: integer(
      'Records up to this time may be missing, because of the limit on their count, a full disk, or messages that were discarded unread.',
    ),
  },
)

export const RERUN = object(
  {
    result: choice(
      ['added', 'pending'],
      '`pending`: a message with the same publish id is waiting or in flight, and nothing was added.',
    ),
  },
  { ...onNode, ...scoped },
)

/** Reads a record from the message in which it is stored. */
export function recordIn(
  headers: Readonly<Record<string, unknown>>,
  timestampNs: string,
): TypeOf<typeof RECORD> {
  const { '##finished_added': added, '##finished_started': started } = headers
  const finished = new Date(Number(BigInt(timestampNs) / 1_000_000n)).toISOString()
  const repeat = REPEATS.find((one) => one === headers['##repeat'])
  return {
    outcome: OUTCOMES.find((one) => one === headers['##finished_as']) ?? 'unknown',
    added: typeof added === 'string' ? added : finished,
    ...(typeof started === 'string' && { started }),
    finished,
    ...(repeat !== undefined && { repeat }),
  }
}

/** The last error in a record: that of its own attempts, or else that of the dead letter before. */
export function recordedErrorIn(headers: Readonly<Record<string, unknown>>): string | undefined {
  const error = headers['##finished_error'] ?? headers['##repeat_error']
  return typeof error === 'string' ? error : undefined
}
