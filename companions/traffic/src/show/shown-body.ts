// Truncates, decodes and redacts message bodies for display.

import { readUint32 } from '@tsq/protocol'
import { parseJson } from '@tsq/daemon/json'

import type { Redaction } from '../fields/redaction.ts'
import type { NsqEvent } from '../nsq/event.ts'
import type { MessageMasking } from '../record/message-masking.ts'

export interface BodyOptions {
  /** How much of a body is shown; 0 for nothing. */
  readonly maxBytes: number
  /** The fields of JSON bodies whose values are hidden. */
  readonly redaction?: Redaction
  /** Masks the usual names of secrets. */
  readonly masking?: MessageMasking | undefined
}

export interface ShownBodies {
  /** One, or those of a batch. */
  readonly bodies: readonly string[]
  /** Whether they are hex-encoded because they are not UTF-8. */
  readonly isHex: boolean
  /** Whether anything was truncated. */
  readonly isCut: boolean
}

const NONE: ShownBodies = { bodies: [], isHex: false, isCut: false }
const decoder = new TextDecoder('utf-8', { fatal: true })

export function shownBodies(event: NsqEvent, options: BodyOptions): ShownBodies {
  const { maxBytes, redaction, masking } = options
  if (maxBytes === 0 || event.end === event.start) return NONE
  const isAllThere = event.isWhole && event.end - event.start >= event.bytes
  const isBatch = event.command === 'MPUB'
  const sent = isBatch ? bodiesIn(event.body) : [event.body]
  const all = masking === undefined ? sent : sent.map((body) => masking.body(Buffer.from(body)))
  if (redaction?.isEmpty === false) {
    // An incomplete body cannot be redacted, so it is not shown.
    const masked = isAllThere ? all.map((body) => redact(body, redaction)) : []
    if (masked.includes(undefined)) return NONE
    return cut(masked as string[], maxBytes, !isAllThere)
  }
  const isCut = !isAllThere || all.some((body) => body.length > maxBytes)
  const texts = all.map((body, i) =>
    textIn(
      body.subarray(0, maxBytes),
      body.length > maxBytes || (!isAllThere && i === all.length - 1),
    ),
  )
  if (!texts.includes(undefined)) return cut(texts as string[], maxBytes, isCut)
  const hex = all.map((body) => Buffer.from(body.subarray(0, maxBytes)).toString('hex'))
  return { ...cut(hex, 2 * maxBytes, isCut), isHex: true }
}

/** Keeps as many of the texts as fit into `maxLength`. */
function cut(texts: readonly string[], maxLength: number, isCut: boolean): ShownBodies {
  const bodies: string[] = []
  let left = maxLength
  for (const text of texts) {
    if (left <= 0) break
    bodies.push(text.slice(0, left))
    left -= Math.max(text.length, 1)
  }
  return { bodies, isHex: false, isCut: isCut || left < 0 || bodies.length < texts.length }
}

/** batch => count(int32) (size(int32) body)*. The last one may be cut off. */
function bodiesIn(batch: Uint8Array): Uint8Array[] {
  const bodies: Uint8Array[] = []
  for (let at = 4; at + 4 < batch.length;) {
    const size = readUint32(batch, at)
    bodies.push(batch.subarray(at + 4, at + 4 + size))
    at += 4 + size
  }
  return bodies
}

/** @param isCut the last character may be incomplete */
export function textIn(bytes: Uint8Array, isCut: boolean): string | undefined {
  const most = isCut ? Math.min(4, bytes.length) : 1
  for (let less = 0; less < most; less++) {
    try {
      return decoder.decode(bytes.subarray(0, bytes.length - less))
    } catch {
      // Retry without the last byte.
    }
  }
  return undefined
}

/** Returns undefined if the body is not JSON, since the fields cannot be located then. */
export function redact(body: Uint8Array, redaction: Redaction): string | undefined {
  try {
    return JSON.stringify(redaction.mask(parseJson(decoder.decode(body))))
  } catch {
    return undefined
  }
}
