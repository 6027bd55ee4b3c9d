import { parseJson } from '@tsq/daemon/json'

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

function parsed(text: string): unknown {
  try {
    return parseJson(text)
  } catch {
    return undefined
  }
}
