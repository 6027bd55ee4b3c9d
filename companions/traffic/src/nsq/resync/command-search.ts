// Looks for commands in the middle of a client's stream.

const LF = 0x0a
/** No valid command line is longer. */
export const MAX_VALID_LINE_BYTES = 160
const PUBLISH_LINE = /[MD]?PUB(?:_EXT)? [^ ]+(?: \d+)?\r?$/
/** A publish with the first byte of its size, which is 0 below 16 MiB. Text never matches. */
const EMBEDDED_PUBLISH = /PUB(?:_EXT)? [\w.#-]+(?: \d+)?\r?\n\0/

/**
 * Returns where the first command begins, or -1. A publish is found anywhere, because the body before it can end with
 * any byte. Other commands are found only at the start of a line or of a read.
 *
 * @param readStart where the latest read begins in `view`
 */
export function findCommand(
  view: Buffer,
  from: number,
  readStart: number,
  isCommand: (start: number) => boolean,
): number {
  for (let line = from, end = view.indexOf(LF, line); end !== -1; end = view.indexOf(LF, line)) {
    const tail = Math.max(line, end - MAX_VALID_LINE_BYTES)
    if (tail === line && (line === 0 || view[line - 1] === LF) && isCommand(line)) return line
    if (readStart > tail && readStart < end && isCommand(readStart)) return readStart
    const found = PUBLISH_LINE.exec(view.toString('latin1', tail, end))?.index
    // The M or D may be the last byte of a body.
    const start = found === undefined ? undefined : [tail + found, tail + found + 1].find(isCommand)
    if (start !== undefined) return start
    line = end + 1
  }
  return -1
}

export function containsPublish(body: Buffer): boolean {
  return body.includes('PUB') && EMBEDDED_PUBLISH.test(body.toString('latin1'))
}
