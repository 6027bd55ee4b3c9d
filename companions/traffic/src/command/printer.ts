import { once } from 'node:events'

/** Collects output, and writes it in large pieces. */
export class Printer {
  readonly #out: NodeJS.WritableStream
  #text = ''

  constructor(out: NodeJS.WritableStream) {
    this.#out = out
  }

  readonly line = (text: string): void => {
    this.#text += `${text}\n`
  }

  readonly write = (text: string): void => {
    this.#text += text
  }

  /** Returns a promise if the stream applies backpressure. */
  flush(): Promise<void> | undefined {
    if (this.#text === '') return undefined
    const text = this.#text
    this.#text = ''
    return this.#out.write(text) ? undefined : once(this.#out, 'drain').then(() => undefined)
  }
}
