// Cuts the entries out of a HAR file as it is read, so that its size does not matter.

const [QUOTE, BACKSLASH] = [0x22, 0x5c]
const [OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = [0x7b, 0x7d, 0x5b, 0x5d]
/** The depth of the keys of `log`. */
const LOG_DEPTH = 2
const MAX_KEY_CHARS = 8
const MAX_ENTRY_BYTES = 256 << 20

/**
 * Yields the JSON of the objects in `log.entries` that each piece completes.
 *
 * @throws {Error} if the file has no such list, or is cut short
 */
export async function* harEntries(pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
  let depth = 0
  let [isInString, isEscaped, isInEntries, hasEntries] = [false, false, false, false]
  /** The start of the latest string directly in `log`. */
  let key = ''
  /** The earlier pieces of the current entry. */
  let begun: Buffer[] = []
  for await (const piece of pieces) {
    const entries: Buffer[] = []
    let from = 0
    for (let at = 0; at < piece.length; at++) {
      const byte = piece[at]!
      if (isEscaped) isEscaped = false
      else if (isInString) {
        if (byte === BACKSLASH) isEscaped = true
        else if (byte === QUOTE) isInString = false
        else if (depth === LOG_DEPTH && key.length < MAX_KEY_CHARS) key += String.fromCharCode(byte)
      } else if (byte === QUOTE) {
        isInString = true
        key = ''
      } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        if (depth === LOG_DEPTH) isInEntries = byte === OPEN_ARRAY && key === 'entries'
        hasEntries ||= isInEntries
        if (++depth === LOG_DEPTH + 2) from = at
      } else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
        if (--depth !== LOG_DEPTH + 1 || !isInEntries) continue
        begun.push(piece.subarray(from, at + 1))
        entries.push(Buffer.concat(begun, checkedBytes(begun)))
        begun = []
      }
    }
    if (isInEntries && depth > LOG_DEPTH + 1) begun.push(piece.subarray(from))
    checkedBytes(begun)
    yield entries
  }
  if (depth !== 0 || isInString) throw new Error('the HAR file is cut short, or is not valid JSON')
  if (!hasEntries) throw new Error('the HAR file has no "log.entries"')
}

/** The size of an entry so far. @throws {Error} beyond the limit */
function checkedBytes(pieces: readonly Buffer[]): number {
  const bytes = pieces.reduce((sum, { length }) => sum + length, 0)
  if (bytes > MAX_ENTRY_BYTES) throw new Error('a HAR entry is longer than 256 MiB')
  return bytes
}
