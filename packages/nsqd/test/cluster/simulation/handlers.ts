import type { SimulatedNode } from './node.ts'

interface Handler {
  readonly key: string
  readonly node: SimulatedNode
}

/** The running handlers. Two for one key may overlap only if the leader that delivered the first has failed. */
export class Handlers {
  /** Those that begin before this time are slow. */
  slowUntilMs = 0
  readonly #running = new Set<Handler>()
  readonly #onViolation: (text: string) => void

  constructor(onViolation: (text: string) => void) {
    this.#onViolation = onViolation
  }

  /** Returns the function that ends it. @param key includes the channel. */
  begin(key: string, node: SimulatedNode | undefined): () => void {
    for (const other of this.#running) {
      if (other.key !== key || other.node.hasFailed || isDeposed(other.node)) continue
      this.#onViolation(`overlapping handlers: ${key}, from ${other.node.name} and ${node?.name}`)
    }
    if (node === undefined) return () => undefined
    const handler = { key, node }
    this.#running.add(handler)
    return () => this.#running.delete(handler)
  }
}

/** It has yet to notice that another node leads one of its shards. */
function isDeposed({ coordinator }: SimulatedNode): boolean {
  return [...coordinator.shards.led.values()].some((led) => led.takesPublishes && !led.mayDeliver)
}
