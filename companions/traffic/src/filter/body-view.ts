import { parseJson } from '@tsq/daemon/json'
import { HEADERS_LENGTH_BYTES } from '@tsq/protocol'

/** A message body that is decoded lazily, when a filter needs it. */
export abstract class BodyView {
  #text: string | undefined
  #json: unknown
  #isParsed = false

  /** The available bytes of the body. */
  protected abstract get bytes(): Buffer

  /** Call it when the body changes. */
  protected forget(): void {
    this.#text = undefined
    this.#json = undefined
    this.#isParsed = false
  }

  get text(): string {
    this.#text ??= this.bytes.toString()
    return this.#text
  }

  /** The parsed body; undefined if it is not JSON. */
  get json(): unknown {
    if (!this.#isParsed) {
      this.#isParsed = true
      this.#json = parsed(this.text)
    }
    return this.#json
  }
}

/** Strips the headers from the body of a PUB_EXT. */
export function withoutHeaders(command: string, body: Buffer): Buffer {
  if (command !== 'PUB_EXT' || body.length < HEADERS_LENGTH_BYTES) return body
  return body.subarray(HEADERS_LENGTH_BYTES + body.readUInt16BE(0))
}

function parsed(text: string): unknown {
  try {
    return parseJson(text)
  } catch {
    return undefined
  }
}
