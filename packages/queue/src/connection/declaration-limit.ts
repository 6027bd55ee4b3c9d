// Limits how many queues of a process are declared at once. A thousand simultaneous declarations
// would each take a socket, and would time out while they wait for each other in nsqd.

import { systemTimers } from '@tsq/daemon'

const MAX_DECLARATIONS = 16
/** A slower declaration no longer counts. A silent node would otherwise hold up all the others. */
const MAX_COUNTED_MS = 400

export class DeclarationLimit {
  /** Has at most one entry for each open queue. */
  readonly #waiting = new Set<() => void>()
  #running = 0

  async run<T>(declare: () => Promise<T>): Promise<T> {
    if (this.#running < MAX_DECLARATIONS) this.#running++
    else await new Promise<void>((resolve) => this.#waiting.add(resolve))
    let isCounted = true
    const release = (): void => {
      if (isCounted) this.#passOn()
      isCounted = false
    }
    const cancel = systemTimers.after(MAX_COUNTED_MS, release)
    try {
      return await declare()
    } finally {
      cancel()
      release()
    }
  }

  #passOn(): void {
    const [next] = this.#waiting
    if (next === undefined) this.#running--
    else {
      this.#waiting.delete(next)
      next()
    }
  }
}
