// A running job may call any queue of its process. So when several queues are closed together, each
// keeps accepting calls until the running jobs of all of them have ended. A queue's close() does
// not wait for the jobs of other queues, because one of those jobs may be awaiting that close().

const watchers = new Set<DrainWatcher>()

/** Tracks, for one open queue, the workers of any queue that are closing and still run jobs. */
export class DrainWatcher {
  readonly #draining = new Set<Promise<void>>()

  constructor() {
    watchers.add(this)
  }

  /** Tells every open queue about a worker that is closing. */
  static announce(ended: Promise<void>): void {
    for (const watcher of watchers) {
      watcher.#draining.add(ended)
      void ended.then(() => watcher.#draining.delete(ended))
    }
  }

  /** Stops watching. Returns a promise for the end of the closing workers, if there are any. */
  stop(): Promise<unknown> | undefined {
    watchers.delete(this)
    return this.#draining.size === 0 ? undefined : Promise.all(this.#draining)
  }
}
