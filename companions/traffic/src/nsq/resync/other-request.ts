// A request of another protocol on a connection that is captured mid-stream. It could be part of a message body, so it
// is held until the server's response confirms it.

import type { Layer } from '../reader.ts'
import type { OtherProtocol } from '../others/other-protocols.ts'
import type { BacklogMemory } from './backlog.ts'

export class OtherRequest {
  readonly protocol: OtherProtocol
  /** Its offset in the client's stream. */
  readonly start: number
  readonly #memory: BacklogMemory
  readonly #reads: { readonly bytes: Buffer; readonly at: number }[] = []

  constructor(protocol: OtherProtocol, start: number, memory: BacklogMemory) {
    this.protocol = protocol
    this.start = start
    this.#memory = memory
  }

  /** @param bytes copied */
  add(bytes: Buffer, at: number): void {
    this.#reads.push({ bytes: Buffer.from(bytes), at })
    this.#memory.bytes += bytes.length
  }

  /** Frees the held bytes, after passing them to the reader if one is given. */
  release(reader?: Layer): void {
    for (const { bytes, at } of this.#reads.splice(0)) {
      this.#memory.bytes -= bytes.length
      reader?.read(bytes, at)
    }
  }
}
