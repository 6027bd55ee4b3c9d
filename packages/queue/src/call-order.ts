// Makes the calls that concern one job take effect in the order in which they were made, also if they overlap.

/**
 * Publishes share a connection, which keeps their order. A `request` changes a job in any other way, such as over HTTP, so it can
 * overtake or be overtaken. Nothing waits for a `read`.
 */
export type CallKind = 'publish' | 'request' | 'read'

/** The ends of the calls so far for one name. Neither rejects. */
interface Ends {
  readonly all: Promise<unknown>
  readonly requests: Promise<unknown> | undefined
}

export class CallOrder {
  readonly #ends = new Map<string, Ends>()
  readonly #limit: (wait: Promise<unknown>) => Promise<unknown>

  /** @param limit rejects if the wait for earlier calls takes too long. The call is then not started. */
  constructor(limit: (wait: Promise<unknown>) => Promise<unknown>) {
    this.#limit = limit
  }

  /** Starts a call once it cannot overtake any earlier call with one of its names. */
  run<R>(kind: CallKind, names: readonly string[], start: () => Promise<R>): Promise<R> {
    const earlier = new Set(
      names.map((name) => this.#ends.get(name)).filter((one) => one !== undefined),
    )
    const awaited = [...earlier].flatMap(
      ({ all, requests }) => (kind === 'publish' ? requests : all) ?? [],
    )
    const turn = awaited.length > 0 ? ended(awaited) : undefined
    const call = turn ? this.#limit(turn).then(start) : start()
    if (kind === 'read' || names.length === 0) return call

    const all = ended([call, ...Array.from(earlier, (one) => one.all)])
    const ends = { all, requests: kind === 'request' ? all : turn }
    for (const name of names) this.#ends.set(name, ends)
    void all.finally(() => {
      for (const name of names) if (this.#ends.get(name) === ends) this.#ends.delete(name)
    })
    return call
  }
}

/** Keeps no results, which would link every call of a busy name to the one before. */
async function ended(calls: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls)
}
