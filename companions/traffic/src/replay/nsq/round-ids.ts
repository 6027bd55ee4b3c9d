import { createHash } from 'node:crypto'

import { isFallbackId, MAX_KEY_BYTES } from '@tsq/protocol'

import type { RecordedMessage } from '../../record/messages.ts'

const RANDOM_DIGITS = 8

/**
 * Gives a message the id that it has in a later round of `--loop`, since nsqd would drop a repeated id.
 * The new id depends only on the old one and the round, so duplicates within a round stay duplicates.
 *
 * @param round counted from 1.
 */
export function withIdOfRound(message: RecordedMessage, round: number): RecordedMessage {
  const id = message.headers?.['##id']
  if (typeof id !== 'string') return message
  return { ...message, headers: { ...message.headers, '##id': idOfRound(id, round) } }
}

function idOfRound(id: string, round: number): string {
  const numbered = `${id}~${round}`
  const isFallback = isFallbackId(Buffer.from(id), 0, id.length)
  if (!isFallback && Buffer.byteLength(JSON.stringify(numbered)) <= MAX_KEY_BYTES) return numbered
  const digest = createHash('sha256').update(numbered).digest('hex')
  // A fallback id keeps its form, by which it ranks below an id in the body.
  return isFallback ? digest.slice(0, RANDOM_DIGITS) + id.slice(RANDOM_DIGITS) : digest
}
