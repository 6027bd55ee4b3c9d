import { parseJson } from '@tsq/daemon/json'
import { HEADERS_LENGTH_BYTES } from '@tsq/protocol'

/** A body that is read only if a filter asks for it. */
export abstract class BodyView {
  #text: string | undefined
  #json: unknown
  #isParsed = false

  /** The body, as far as it is at hand. */
  protected abstract get bytes(): Buffer

  /** There is another body. */
  protected forget(): void {
    this.#text = undefined
    this.#json = undefined
    this.#isParsed = false
  }

  get text(): string {
    this.#text ??= this.bytes.toString()
    return this.#text
  }

  /** The body as JSON; undefined where it is none. */
  get json(): unknown {
    if (!this.#isParsed) {
      this.#isParsed = true
      this.#json = parsed(this.text)
    }
    return this.#json
  }
}

/** The message in the body of a publish. */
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
