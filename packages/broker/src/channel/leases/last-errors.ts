/** The memory for each of the two generations of errors. */
const GENERATION_BYTES = 512 * 1024
const ENTRY_BYTES = 128

/** A delivery that has not settled its message. */
export interface LastRun {
  /** In Unix ms. */
  readonly startedMs: number
  readonly by: string | undefined
}

interface LastError {
  readonly attempts: number
  readonly text: string | undefined
  /** The interrupted runs that no longer count towards a limit, and are kept only to be shown. */
  readonly interruptions: number
  /** Kept only with `keep_finished`, for a message that is then cancelled or expires. */
  readonly run: LastRun | undefined
}

/**
 * What workers have said about the latest leases that failed and are to be retried. Nothing is
 * stored. A message that is settled is not removed, so that finishing one costs nothing.
 */
export class LastErrors {
  #current = new Map<number, LastError>()
  #previous: ReadonlyMap<number, LastError> | undefined
  #bytes = 0

  /** @param attempts of the message, once this failure is counted. */
  add(sequence: number, attempts: number, text: string): void {
    const { interruptions = 0, run } = this.latest(sequence) ?? {}
    this.#set(sequence, { attempts, text, interruptions, run })
  }

  addInterruptions(sequence: number, count: number): void {
    const { attempts = 0, text, interruptions = 0, run } = this.latest(sequence) ?? {}
    this.#set(sequence, { attempts, text, interruptions: interruptions + count, run })
  }

  addRun(sequence: number, run: LastRun): void {
    const { attempts = 0, text, interruptions = 0 } = this.latest(sequence) ?? {}
    this.#set(sequence, { attempts, text, interruptions, run })
  }

  latest(sequence: number): LastError | undefined {
    return this.#current.get(sequence) ?? this.#previous?.get(sequence)
  }

  #set(sequence: number, entry: LastError): void {
    const bytes = bytesOf(entry)
    const replaced = this.#current.get(sequence)
    if (replaced !== undefined) this.#bytes -= bytesOf(replaced)
    if (this.#bytes + bytes > GENERATION_BYTES) {
      this.#previous = this.#current
      this.#current = new Map()
      this.#bytes = 0
    }
    this.#current.set(sequence, entry)
    this.#bytes += bytes
  }

  /** Undefined if the message has had another attempt since, which the error does not describe. */
  get(sequence: number, attempts: number): string | undefined {
    const last = this.latest(sequence)
    return last?.attempts === attempts ? last.text : undefined
  }
}

function bytesOf({ text }: LastError): number {
  return ENTRY_BYTES + 2 * (text?.length ?? 0)
}
