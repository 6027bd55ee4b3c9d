/** Enough for the largest publish in base64. */
const MAX_PART_BYTES = 128 << 20

/**
 * Splits a stream at a separator. Yields the parts that each piece completes, and at the end the rest, which may be
 * empty.
 *
 * @param what the name of a part, such as `line`
 * @throws {Error} for a part that is too long
 */
export async function* splitPieces(
  pieces: AsyncIterable<Buffer>,
  separator: Buffer,
  what: string,
): AsyncGenerator<Buffer[]> {
  let begun: Buffer[] = []
  let begunBytes = 0
  let count = 0
  /** The last bytes so far, in which a separator may begin. */
  let tail: Buffer = Buffer.alloc(0)
  for await (const next of pieces) {
    const piece = tail.length === 0 ? next : Buffer.concat([tail, next])
    const parts: Buffer[] = []
    let from = 0
    for (let end = piece.indexOf(separator); end !== -1; end = piece.indexOf(separator, from)) {
      const last = piece.subarray(from, end)
      parts.push(begun.length === 0 ? last : Buffer.concat([...begun, last]))
      begun = []
      begunBytes = 0
      from = end + separator.length
    }
    const tailAt = Math.max(from, piece.length - separator.length + 1)
    if (tailAt > from) begun.push(piece.subarray(from, tailAt))
    begunBytes += tailAt - from
    tail = piece.subarray(tailAt)
    count += parts.length
    if (begunBytes > MAX_PART_BYTES) throw new Error(`${what} ${count + 1}: longer than 128 MiB`)
    yield parts
  }
  yield [Buffer.concat([...begun, tail])]
}
