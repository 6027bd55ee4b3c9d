// Waits for a job's result, and watches its changes. nsqd pushes both; see docs/dev/results.md#watching.

import { addAbortListener } from 'node:events'

import { type FollowSteps, followToEnd, type Watched } from '@tsq/admin/calls'
import { systemTimers } from '@tsq/daemon'
import { formatDuration, isPendingState, type JobChange, type JobView } from '@tsq/protocol'

import { withResultOption } from './arguments/option-names.ts'
import { isUndeclared, Unsettled } from './connection/failures.ts'
import type { QueueConnector } from './connector.ts'
import { foundJobOf } from './found-job.ts'
import { reportIn } from './reports.ts'
import { JobResultError, type WatchedJob } from './result-types.ts'

interface Wait {
  readonly id: string
  readonly for: Watched['for']
  readonly signal: AbortSignal
  readonly onChange?: (job: WatchedJob) => void
}

export interface WatchingHost {
  readonly connector: QueueConnector
  /** Resolves when this instance's earlier calls for the job have ended. */
  afterEarlierCalls(id: string): Promise<void>
  /** Undefined without an outbox. */
  readonly isInOutbox: ((id: string) => Promise<boolean>) | undefined
  /** Rejects if nsqd would answer for an earlier job than one that the relay has set aside. */
  checkNotSetAside(id: string): Promise<void>
}

export class Watching {
  readonly #host: WatchingHost
  /** Each ends one wait. */
  readonly #controllers = new Set<AbortController>()

  constructor(host: WatchingHost) {
    this.#host = host
  }

  async result(id: string, timeoutMs?: number, signal?: AbortSignal): Promise<unknown> {
    const controller = new AbortController()
    const timeOut = (): void =>
      controller.abort(this.#error(id, 'timeout', `no result after ${formatDuration(timeoutMs!)}`))
    const cancel = timeoutMs === undefined ? undefined : systemTimers.after(timeoutMs, timeOut)
    try {
      const { job, failure } = await this.#run(controller, signal, { id, for: 'result' })
      if (failure === undefined) return reportIn(job!.result_json!)
      throw this.#error(id, failure.reason, failure.detail, job)
    } finally {
      cancel?.()
    }
  }

  /** A loop that is slower than the job gets the latest state, and always the last one. */
  async *watch(id: string, signal?: AbortSignal): AsyncGenerator<WatchedJob, void> {
    const controller = new AbortController()
    let latest: WatchedJob | undefined
    let wake: (() => void) | undefined
    let hasEnded = false
    const onChange = (job: WatchedJob): void => {
      latest = job
      wake?.()
    }
    const onEnd = (): void => {
      hasEnded = true
      wake?.()
    }
    const last = this.#run(controller, signal, { id, for: 'changes', onChange })
    last.then(onEnd, onEnd)
    try {
      for (;;) {
        if (latest === undefined && !hasEnded) await new Promise<void>((done) => (wake = done))
        if (hasEnded) break
        const job = latest!
        latest = undefined
        yield job
      }
      const { job, failure } = await last
      if (job === undefined) throw this.#error(id, failure!.reason, failure!.detail)
      yield watchedJobOf(job)
    } finally {
      controller.abort()
    }
  }

  /** Makes every wait reject. */
  close(): void {
    for (const controller of this.#controllers) controller.abort(this.#host.connector.closedError())
  }

  /** Rejects as soon as the controller or the caller's signal aborts, whatever the wait is doing. */
  async #run(
    controller: AbortController,
    given: AbortSignal | undefined,
    wait: Omit<Wait, 'signal'>,
  ): Promise<JobChange> {
    given?.throwIfAborted()
    const { signal } = controller
    // Through a signal of its own, because Node warns of many listeners on the caller's.
    const own = given && AbortSignal.any([given])
    const listening = own && addAbortListener(own, () => controller.abort(own.reason))
    this.#controllers.add(controller)
    try {
      return await new Promise((resolve, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason as Error))
        this.#follow({ ...wait, signal }).then(resolve, reject)
      })
    } finally {
      this.#controllers.delete(controller)
      listening?.[Symbol.dispose]()
    }
  }

  async #follow(wait: Wait): Promise<JobChange> {
    const { connector } = this.#host
    const { topic, channel } = connector
    const { id, signal, onChange } = wait
    await this.#host.afterEarlierCalls(id)
    if (this.#host.isInOutbox !== undefined) {
      await this.#outlastOutbox(wait)
      await this.#host.checkNotSetAside(id)
    }
    const steps: FollowSteps = {
      async follow(watch, options) {
        const { caller } = connector.clients ?? (await connector.ready())
        return caller.follow(watch, options)
      },
      beforeRetry(thrown, retries, sinceMs) {
        const error = isUndeclared(thrown) ? new Unsettled((thrown as Error).message) : thrown
        return connector.beforeRetry(withResultOption(error), retries, sinceMs)
      },
      // This call waits for a failover, and declares a deleted queue again.
      isPending: async (find) => isPendingState((await connector.call(find)).job?.state),
    }
    const watch = { topic, channel, id, for: wait.for }
    return followToEnd(steps, watch, {
      signal,
      onChange: onChange && (({ job }) => onChange(watchedJobOf(job!))),
    })
  }

  /** nsqd cannot tell of a job that it has not received, so the outbox is read until the relay has taken the job. */
  async #outlastOutbox({ id, signal, onChange }: Wait): Promise<void> {
    const { connector, isInOutbox } = this.#host
    for (let reads = 0; await isInOutbox!(id); reads++) {
      if (reads === 0)
        onChange?.({ id, state: 'outbox', attempts: 0, due: undefined, error: undefined })
      await connector.beforeRetry(new Unsettled(), reads, Infinity)
      signal.throwIfAborted()
    }
  }

  #error(id: string, reason: JobResultError['reason'], text: string, job?: JobView): Error {
    const message = `job ${id} of queue ${this.#host.connector.topic}: ${text}`
    return new JobResultError(id, reason, message, job && watchedJobOf(job))
  }
}

function watchedJobOf(view: JobView): WatchedJob {
  const { data: _data, ...job } = foundJobOf(view)
  return job
}
