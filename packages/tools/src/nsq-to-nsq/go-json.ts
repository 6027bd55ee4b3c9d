import { goJson } from '@tsq/daemon'
import { isLosslessNumber } from '@tsq/daemon/json'

/**
 * Writes a parsed JSON value like Go's encoder: no spaces, and keys sorted by their bytes on every level.
 * JavaScript objects can't keep that order when keys look like numbers. Undefined when
 * the value is nested too deeply.
 */
export function encodeGoJson(value: unknown): string | undefined {
  try {
    return encode(value)
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}

function encode(value: unknown): string {
  if (typeof value === 'string') return encodeText(value)
  if (isLosslessNumber(value)) return value.toString()
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) return `[${value.map(encode).join(',')}]`
  const members = Object.entries(value)
    .toSorted(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    .map(([key, member]) => `${encodeText(key)}:${encode(member)}`)
  return `{${members.join(',')}}`
}

/** Half of a surrogate pair is not a character. */
function encodeText(text: string): string {
  return goJson(text.replaceAll(/\p{Surrogate}/gu, '\uFFFD'))
}
