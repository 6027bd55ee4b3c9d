// Makes overlapping calls that concern the same job take effect in the order in which they were
// made. A call lists what it concerns as names, such as `id 17` or `key ann`.

/**
 * Decides which earlier calls a call must wait for. A `request` changes a job other than by a
 * publish, such as over HTTP, and waits for publishes and requests. A `publish` waits only for
 * requests, because publishes share a connection that keeps their order. A `read` waits for
 * publishes and requests, but no call waits for a read.
 */
export type CallKind = 'publish' | 'request' | 'read'

/** What a new call with a name may have to wait for. These promises never reject. */
interface Ends {
  /** Resolves when every publish and request so far with the name has ended. */
  readonly all: Promise<unknown>
  /** Resolves when every request so far with the name has ended. */
  readonly requests: Promise<unknown> | undefined
}

export class CallOrder {
  #ends = new Map<string, Ends>()
  readonly #limit: (wait: Promise<unknown>) => Promise<unknown>

  /**
   * @param limit rejects if a call waits too long for earlier calls. The waiting call is then never
   * started.
   */
  constructor(limit: (wait: Promise<unknown>) => Promise<unknown>) {
    this.#limit = limit
  }

  /** Whether a publish or a request with this name is in progress. */
  has(name: string): boolean {
    return this.#ends.has(name)
  }

  /**
   * Starts a call once every earlier call that shares a name with it, and that it could overtake,
   * has ended.
   */
  run<R>(kind: CallKind, names: readonly string[], start: () => Promise<R>): Promise<R> {
    if (!names.some((name) => this.#ends.has(name))) return this.#runFirst(kind, names, start)
    const earlier = new Set(
      names.map((name) => this.#ends.get(name)).filter((one) => one !== undefined),
    )
    const awaited = [...earlier].flatMap(
      ({ all, requests }) => (kind === 'publish' ? requests : all) ?? [],
    )
    const turn = awaited.length > 0 ? ended(awaited) : undefined
    const call = turn ? this.#limit(turn).then(start) : start()
    if (kind === 'read') return call

    const all = ended([call, ...Array.from(earlier, (one) => one.all)])
    const ends = { all, requests: kind === 'request' ? all : turn }
    for (const name of names) this.#ends.set(name, ends)
    void all.then(() => this.#forget(names, ends))
    return call
  }

  /** Hot: the usual call has no earlier one to wait for. */
  #runFirst<R>(kind: CallKind, names: readonly string[], start: () => Promise<R>): Promise<R> {
    const call = start()
    if (kind === 'read' || names.length === 0) return call
    const forget = (): void => this.#forget(names, ends)
    const all = call.then(forget, forget)
    const ends = { all, requests: kind === 'request' ? all : undefined }
    for (const name of names) this.#ends.set(name, ends)
    return call
  }

  #forget(names: readonly string[], ends: Ends): void {
    for (const name of names) if (this.#ends.get(name) === ends) this.#ends.delete(name)
    // A map that lived on would keep its former entries until a major garbage collection.
    if (this.#ends.size === 0) this.#ends = new Map()
  }
}

/**
 * Resolves when the calls have ended. Their results are dropped, or each call of a busy name would
 * keep the results of all earlier calls in memory.
 */
async function ended(calls: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls)
}
