// What nsqd says about the records of `keep_finished`.

import { choice, integer, object, text, type TypeOf } from './fields.ts'

const OUTCOMES = ['completed', 'cancelled', 'replaced', 'expired', 'unknown'] as const

export const RECORD = object(
  {
    outcome: choice(
      OUTCOMES,
      'How the message ended. `unknown`: a client has finished it at its limit of attempts, probably without calling its handler.',
    ),
    added: text('When the message was published, in ISO 8601.'),
    finished: text('When the message ended, in ISO 8601.'),
  },
  { started: text('When the delivery that finished it began, in ISO 8601.') },
)

export const RECORDS = object(
  { count: integer('How many records this node has, whatever the filter.') },
  {
    oldest: integer('When the oldest was written, in Unix milliseconds.'),
    missing_until: integer(
      'Records up to this time may be missing, because of the limit on their count or a full disk.',
    ),
  },
)

export const RERUN = object({
  result: choice(
    ['added', 'pending'],
    '`pending`: a message with the same publish id is waiting or in flight, and nothing was added.',
  ),
})

/** Reads a record from the message in which it is stored. */
export function recordIn(
  headers: Readonly<Record<string, unknown>>,
  timestampNs: string,
): TypeOf<typeof RECORD> {
  const { '##finished_added': added, '##finished_started': started } = headers
  const finished = new Date(Number(BigInt(timestampNs) / 1_000_000n)).toISOString()
  return {
    outcome: OUTCOMES.find((one) => one === headers['##finished_as']) ?? 'unknown',
    added: typeof added === 'string' ? added : finished,
    ...(typeof started === 'string' && { started }),
    finished,
  }
}
