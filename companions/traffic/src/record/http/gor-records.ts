// Splits a .gor file into records, and undoes what an editor or git has done to its line ends.

import { splitPieces } from '../format/split-pieces.ts'
import { SEPARATOR } from './gor.ts'

const LF = 0x0a
/** What follows it is CRLF, LF, or the end of the file. */
const CRLF_SEPARATOR = SEPARATOR.subarray(0, -1)
const MAX_FIRST_LINE_BYTES = 1_024

export class GorRecords {
  /** Messages whose body has neither its stated length nor that of the same body with LF. */
  unrestored = 0

  async *of(pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
    const iterator = pieces[Symbol.asyncIterator]()
    let start: Buffer = Buffer.alloc(0)
    while (!start.includes(LF, 8) && start.length < MAX_FIRST_LINE_BYTES) {
      const next = await iterator.next()
      if (next.done === true) break
      start = start.length === 0 ? next.value : Buffer.concat([start, next.value])
    }
    const text = start.toString('latin1', 0, MAX_FIRST_LINE_BYTES)
    const [, lead = '', cr] = /^((?:\u00ef\u00bb\u00bf)?\s*)[^\r\n]*(\r)?/.exec(text)!
    async function* all(): AsyncGenerator<Buffer> {
      yield start.subarray(lead.length)
      yield* { [Symbol.asyncIterator]: () => iterator }
    }
    if (cr === undefined) yield* splitPieces(all(), SEPARATOR, 'record')
    else {
      for await (const parts of splitPieces(all(), CRLF_SEPARATOR, 'record'))
        yield parts.map((part) => Buffer.from(this.#restored(part.toString('latin1')), 'latin1'))
    }
  }

  #restored(given: string): string {
    const part = given.replace(/^[\r\n]+/, '')
    if (!/^[^\n]*\r\n/.test(part)) return part
    const record = part.replace(/\r$/, '')
    // A CR was put before every LF, even one that had a CR already.
    if (/^[^\n]*\n[^\n]*\r\r\n/.test(record)) return record.replaceAll('\r\n', '\n')
    // Otherwise only the length tells which line ends the body had.
    const bodyAt = record.indexOf('\r\n\r\n') + 4
    const [head, body] = [record.slice(0, bodyAt), record.slice(bodyAt)]
    const length = Number(/^content-length: *(\d+)/im.exec(head)?.[1] ?? body.length)
    if (body === '' || body.length === length) return record
    const restored = body.replaceAll('\r\n', '\n')
    if (restored.length === length) return head + restored
    this.unrestored += 1
    // Without its body the message is incomplete, and is not sent.
    return head
  }
}
