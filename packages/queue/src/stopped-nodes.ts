// What a call does while a node without replication is stopped, and may have its job. See ADR 76.

import type { StoppedNodes } from '@tsq/admin/api'

const POLL_MS = 500

export interface StoppedNodesHost {
  readonly timeoutMs: number
  /** The nodes that have left with the queue, and may return. */
  departed(): Promise<StoppedNodes>
  /** Rejects if the queue is closed meanwhile. */
  sleep(ms: number): Promise<void>
  warn(text: string): void
}

export interface Search<T> {
  /** Names the call in a warning. */
  readonly call: string
  /** Asks the running nodes. It must be safe to repeat. */
  run(): Promise<T>
  /** Whether a result holds whatever a stopped node has. */
  readonly isFinal?: ((result: T) => boolean) | undefined
}

/**
 * Repeats a search until its result covers every node that has the queue. A node gets `timeoutMs`
 * from its departure to return. One that has failed for good cannot say so, and must not stop the
 * application, so the result of the others then stands, with a warning.
 */
export async function searchAllNodes<T>(host: StoppedNodesHost, search: Search<T>): Promise<T> {
  const startMs = performance.now()
  for (;;) {
    // A node that returns during the search is on the first list, and one that leaves on the second.
    const before = await host.departed()
    const result = await search.run()
    if (search.isFinal?.(result) === true) return result
    const stopped = before.size > 0 ? before : await host.departed()
    if (stopped.size === 0) return result
    const waitedMs = Math.max(Math.min(...stopped.values()), performance.now() - startMs)
    if (waitedMs >= host.timeoutMs) {
      host.warn(notReached(search.call, stopped))
      return result
    }
    await host.sleep(Math.min(POLL_MS, host.timeoutMs - waitedMs))
  }
}

export function notReached(call: string, stopped: StoppedNodes): string {
  const nodes = [...stopped.keys()]
  return `${call} has not reached ${nodes.join(', ')}, which stopped with this queue and may return with its jobs; if it is gone for good, run "tsq forget ${nodes[0]}"`
}
