interface Batch<Request, Result> {
  readonly requests: Request[]
  readonly results: Promise<readonly Result[]>
  size: number
}

/** Combines the requests of one tick into few calls. */
export class Combiner<Request, Result> {
  readonly #run: (requests: readonly Request[]) => Promise<readonly Result[]>
  readonly #maxSize: number
  #batch: Batch<Request, Result> | undefined

  /**
   * @param run returns the results in the order of the requests.
   * @param maxSize of the requests of one call together. A larger request gets a call of its own.
   */
  constructor(run: (requests: readonly Request[]) => Promise<readonly Result[]>, maxSize: number) {
    this.#run = run
    this.#maxSize = maxSize
  }

  async add(request: Request, size: number): Promise<Result> {
    if (this.#batch === undefined || this.#batch.size + size > this.#maxSize)
      this.#batch = this.#begin()
    const batch = this.#batch
    batch.size += size
    const at = batch.requests.push(request) - 1
    return (await batch.results)[at]!
  }

  #begin(): Batch<Request, Result> {
    const requests: Request[] = []
    // A tick that is scheduled from a microtask runs after all other microtasks.
    const results = new Promise((resolve) => process.nextTick(resolve)).then(() => {
      this.#batch = undefined
      return this.#run(requests)
    })
    return { requests, results, size: 0 }
  }
}
