import { ReadBuffer } from '@tsq/daemon'
import { portOfRefusal } from '@tsq/protocol'

/** A larger response cannot come from an nsqlookupd. */
const MAX_RESPONSE_BYTES = 64 * 1024
const SIZE_BYTES = 4
const ADVICE = "--lookupd-tcp-address needs nsqlookupd's TCP port (4160 by default)"

/** Splits the bytes from an nsqlookupd into responses. response => size(int32) text */
export class ResponseReader {
  readonly #held = new ReadBuffer()

  /**
   * Returns the responses that are now complete.
   *
   * @param bytes borrowed for the call.
   * @throws {Error} if a size is invalid, or the bytes come from another kind of port.
   */
  push(bytes: Buffer): string[] {
    const held = this.#held
    held.append(bytes)
    const responses: string[] = []
    while (held.length >= SIZE_BYTES) {
      const size = held.bytes.readInt32BE(held.start)
      if (held.bytes.toString('latin1', held.start, held.start + SIZE_BYTES) === 'HTTP')
        throw new Error(`this is an HTTP port; ${ADVICE}`)
      if (size < 0 || size > MAX_RESPONSE_BYTES)
        throw new Error(`invalid response size of ${size} bytes`)
      if (held.length < SIZE_BYTES + size) break
      const start = held.start + SIZE_BYTES
      if (portOfRefusal(held.bytes.subarray(held.start, start + size))?.port === 'nsqd TCP')
        throw new Error(`this is nsqd's TCP port; ${ADVICE}`)
      responses.push(held.bytes.toString('utf8', start, start + size))
      held.dropTo(start + size)
    }
    return responses
  }
}
