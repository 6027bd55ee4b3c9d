import { HEADERS_LENGTH_BYTES, parseTakenIds } from '@tsq/protocol'

import { IdTakenError, type ServerError } from '../errors.ts'
import { headersBytesOf } from './own-ids.ts'
import type { Publish } from './publish.ts'

const ADVICE =
  'give each message its own id, or pass skipIfTaken: true to skip this one; to replace a message or reuse its id, use a Queue with replace or reuseId'

/** Turns nsqd's `E_ID_TAKEN` into the error of a publish. Undefined if it cannot be about this publish. */
export function idTakenErrorOf(
  { bodies, messages: count, hasHeaders }: Publish,
  { serverText, address }: ServerError,
): IdTakenError | undefined {
  const indexes = hasHeaders ? parseTakenIds(serverText, count) : undefined
  if (indexes === undefined) return undefined
  const ids = indexes.map((index) => idOf(bodies instanceof Uint8Array ? bodies : bodies[index]!))
  return new IdTakenError({ ids, indexes, count }, 'message', ADVICE, { address })
}

function idOf(message: Uint8Array): string {
  const json = message.subarray(
    HEADERS_LENGTH_BYTES,
    HEADERS_LENGTH_BYTES + headersBytesOf(message),
  )
  return String((JSON.parse(Buffer.from(json).toString()) as Record<string, unknown>)['##id'])
}
