// Hot: counts a queue's calls in progress. A Set of their promises would keep ended calls alive until the
// next major garbage collection, because V8 links each discarded table of a Set to its successor.

/** The calls that have begun between two waits. */
interface Group {
  count: number
  onEmpty: (() => void) | undefined
  readonly end: () => void
}

export class OpenCalls {
  count = 0
  #group = this.#newGroup()
  #earlier: Promise<unknown> = Promise.resolve()

  add(call: Promise<unknown>): void {
    const group = this.#group
    this.count += 1
    group.count += 1
    call.then(group.end, group.end)
  }

  /** Resolves when the calls so far have ended, in any way. Later calls do not delay it. */
  ended(): Promise<unknown> {
    const group = this.#group
    if (group.count === 0) return this.#earlier
    this.#group = this.#newGroup()
    const empty = new Promise<void>((resolve) => (group.onEmpty = resolve))
    return (this.#earlier = this.#earlier.then(() => empty))
  }

  #newGroup(): Group {
    const group: Group = {
      count: 0,
      onEmpty: undefined,
      end: () => {
        this.count -= 1
        if (--group.count === 0) group.onEmpty?.()
      },
    }
    return group
  }
}
