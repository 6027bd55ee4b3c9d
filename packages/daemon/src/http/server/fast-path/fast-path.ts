import type { Socket } from 'node:net'

import type { Timers } from '../../../timers.ts'
import { FairScheduler } from '../fair-scheduler.ts'
import { FastConnection, type FastPathContext } from './fast-connection.ts'
import { ResponseEncoder } from './response-encoder.ts'

/** Per turn, for all connections: as much as one busy TCP connection gets. Less would split the turn's one write to the log. */
const BUDGET_MS = 1
const MAX_CHECK_INTERVAL_MS = 1_000

/** The connections of a server that Node's parser has not seen. One timer checks the timeouts of all. */
export class FastPath {
  readonly #context: FastPathContext
  readonly #connections = new Set<FastConnection>()
  readonly #timers: Timers
  #cancelCheck: (() => void) | undefined

  constructor(context: Omit<FastPathContext, 'encoder' | 'scheduler'>, timers: Timers) {
    this.#timers = timers
    const encoder = new ResponseEncoder()
    this.#context = { ...context, encoder, scheduler: new FairScheduler(undefined, BUDGET_MS) }
  }

  /** @param socket nothing has been read from it. */
  accept(socket: Socket): void {
    const connection = new FastConnection(socket, this.#context, () =>
      this.#connections.delete(connection),
    )
    this.#connections.add(connection)
    if (this.#cancelCheck === undefined) this.#checkLater()
  }

  #checkLater(): void {
    const intervalMs = Math.min(MAX_CHECK_INTERVAL_MS, ...Object.values(this.#context.timeouts))
    this.#cancelCheck = this.#timers.after(intervalMs, () => {
      for (const connection of this.#connections) connection.checkTimeouts(intervalMs)
      this.#cancelCheck = undefined
      if (this.#connections.size > 0) this.#checkLater()
    })
  }

  /** Closes idle connections now, and the others after their response. */
  close(): void {
    this.#cancelCheck?.()
    this.#cancelCheck = undefined
    for (const connection of this.#connections) connection.closeWhenIdle()
  }
}
