import { systemTimers } from '@tsq/daemon'
import { warnOnce } from '@tsq/protocol/calls'

/** How long after its first add a program has to start a worker. Nothing else tells that it never will. */
const WORKER_WAIT_MS = 5_000

/**
 * Warns a program that adds jobs and listens for `completed`, but has no worker. Other queues report
 * the jobs of all workers there, so such a program would wait for ever.
 */
export class IdleListenerWatch {
  #isOver = false
  #cancel: (() => void) | undefined

  onAdd(hasListener: boolean): void {
    if (this.#isOver || !hasListener) return
    this.#isOver = true
    this.#cancel = systemTimers.after(WORKER_WAIT_MS, () =>
      warnOnce(
        'queue.on',
        "a queue emits 'completed' only for the jobs of its own workers, and this one has none; to see whether a job has run, give the queue keepFinished and call find(id)",
      ),
    )
  }

  /** Call it when a worker starts, and when the queue closes. */
  stop(): void {
    this.#isOver = true
    this.#cancel?.()
  }
}
