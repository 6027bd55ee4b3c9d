import { createHash } from 'node:crypto'

import { isFallbackId, MAX_KEY_BYTES } from '@tsq/protocol'

const RANDOM_DIGITS = 8

/**
 * The publish id for a copy of a message whose own id could collide, such as `order-1~paid`. It depends
 * only on its arguments, so a repeated copy is still a duplicate. An id that would be too long is hashed.
 */
export function suffixedId(id: string, suffix: string): string {
  const suffixed = `${id}~${suffix}`
  const isFallback = isFallbackId(Buffer.from(id), 0, id.length)
  if (!isFallback && Buffer.byteLength(JSON.stringify(suffixed)) <= MAX_KEY_BYTES) return suffixed
  const digest = createHash('sha256').update(suffixed).digest('hex')
  // A fallback id keeps its form, by which it ranks below an id in the body.
  return isFallback ? digest.slice(0, RANDOM_DIGITS) + id.slice(RANDOM_DIGITS) : digest
}
