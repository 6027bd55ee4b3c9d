import { ConnectionError, LookupError } from './errors.ts'

/** A server can fail in only so many ways, unless its messages vary. */
const MAX_KINDS = 16

/**
 * The failures to reach one server since it last responded. Attempts may follow each other many
 * times a second, and only a new kind of failure is worth an `error` event. A machine that is off
 * alternates between timeouts and "host unreachable", so all kinds count, not only the last.
 */
export class Outage {
  readonly #kinds = new Set<string>()

  /** Records a failure, and returns whether one like it has been recorded. A refusal by the server never has. */
  repeats(error: Error): boolean {
    if (!(error instanceof ConnectionError || error instanceof LookupError)) return false
    // The message of a system error may name the local port.
    const kind = (error.cause as { code?: string } | undefined)?.code ?? error.message
    if (this.#kinds.has(kind)) return true
    if (this.#kinds.size === MAX_KINDS) this.#kinds.clear()
    this.#kinds.add(kind)
    return false
  }

  end(): void {
    this.#kinds.clear()
  }
}
