// Hot: keeps a body on one line of an archive, whose format has no escapes.

import { withoutByteOrderMark } from '@tsq/protocol'

const LF = 0x0a
const CR = 0x0d
const SPACE = 0x20
const OPEN_OBJECT = 0x7b
const OPEN_ARRAY = 0x5b

/** Whether a reader of lines would get several messages. A line break at the end only adds an empty line. */
export function spansLines(body: Buffer): boolean {
  const at = body.indexOf(LF)
  return at !== -1 && at < body.length - 1
}

/**
 * A copy with spaces for its line breaks, which in valid JSON are only whitespace. Every token keeps its bytes.
 *
 * @returns undefined unless the body is one JSON object or array.
 */
export function jsonOnOneLine(body: Buffer): Buffer | undefined {
  // Spares most text and binary bodies the parser.
  if (!body.includes(OPEN_OBJECT) && !body.includes(OPEN_ARRAY)) return undefined
  const text = withoutByteOrderMark(body.toString())
  if (!/^\s*[{[]/.test(text)) return undefined
  try {
    JSON.parse(text)
  } catch {
    return undefined
  }
  const line = Buffer.from(body)
  for (let i = 0; i < line.length; i++) if (line[i] === LF || line[i] === CR) line[i] = SPACE
  return line
}
