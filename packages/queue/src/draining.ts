// A running job may call any queue of its process. So a queue that is closed together with others still takes calls until their
// jobs have ended. Its close() does not wait for those, since one of them may be the caller.

const watchers = new Set<DrainWatcher>()

/** Knows the workers that have begun to close while its queue was open, and have not ended. */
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

  /** Stops watching. Unless no worker is draining, returns a promise that resolves when all have ended. */
  stop(): Promise<unknown> | undefined {
    watchers.delete(this)
    return this.#draining.size === 0 ? undefined : Promise.all(this.#draining)
  }
}
