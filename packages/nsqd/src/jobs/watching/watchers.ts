// The watchers of one node. See docs/reference/job-calls.md#watching-jobs.

import { randomUUID } from 'node:crypto'

import type { Clock } from '@tsq/broker'
import type { WatchRequest, WatchResponse } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import {
  type CheckedWatch,
  MAX_WATCHES,
  type StartWatch,
  type Usage,
  Watcher,
  watcherNotFound,
} from './watcher.ts'

export const MAX_WATCHERS = 10_000

/** Calls `close` if the sender of a waiting request goes away, until the returned function is called. */
export type OnSenderGone = (close: () => void) => () => void

/** The node that has a watcher. Empty without replication. */
export function nodeOfWatcher(id: string): string {
  return id.split('.').slice(0, -2).join('.')
}

export class Watchers {
  readonly #clock: Clock
  readonly #watchers = new Map<string, Watcher>()
  readonly #usage: Usage = { watches: 0, unsentBytes: 0 }
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get watchCount(): number {
    return this.#usage.watches
  }

  /**
   * @param node this node's id in its cluster, which lets another node pass a request on to it.
   * @throws {CallError}
   */
  async serve(
    { watcher: id, watch = [], forget = [], wait_ms: waitMs }: WatchRequest<CheckedWatch>,
    node: string,
    start: StartWatch,
    onSenderGone?: OnSenderGone,
  ): Promise<WatchResponse> {
    if (this.#isClosed) throw exiting()
    const watcher = id === undefined ? this.#create(node) : this.#find(id, waitMs !== undefined)
    for (const key of forget) watcher.forget(key)
    // Beyond the limit, each watch gets a refusal of its own, and those need a limit too.
    if (watch.length > 0 && this.#usage.watches >= 2 * MAX_WATCHES) throw tooMany()
    for (const one of watch) watcher.add(one, start)
    if (waitMs === undefined) return { watcher: watcher.id, updates: [] }
    const response = watcher.wait(waitMs)
    const stopListening = onSenderGone?.(() => watcher.close())
    return stopListening === undefined ? response : response.finally(stopListening)
  }

  /** Ends the waiting requests, so that their callers turn to other nodes. */
  close(): void {
    this.#isClosed = true
    for (const watcher of this.#watchers.values()) watcher.close(exiting())
  }

  #find(id: string, takesUpdates: boolean): Watcher {
    const watcher = this.#watchers.get(id.slice(0, id.lastIndexOf('.')))
    if (watcher === undefined) throw watcherNotFound()
    if (!takesUpdates || (watcher.id === id && !watcher.isWaiting)) return watcher
    // The caller has not received a response, or has given up waiting for one.
    watcher.close()
    throw watcherNotFound()
  }

  #create(node: string): Watcher {
    if (this.#watchers.size >= MAX_WATCHERS) this.#makeRoom()
    const name = `${node}.${randomUUID()}`
    const watcher = new Watcher(name, this.#clock, this.#usage, () => this.#watchers.delete(name))
    this.#watchers.set(name, watcher)
    return watcher
  }

  #makeRoom(): void {
    for (const watcher of this.#watchers.values()) if (watcher.isEmpty) return watcher.close()
    throw tooMany()
  }
}

function exiting(): CallError {
  return new CallError(503, 'EXITING', 'this nsqd is stopping')
}

function tooMany(): CallError {
  const detail = `this nsqd takes up to ${MAX_WATCHERS} watchers and ${MAX_WATCHES} watches`
  return new CallError(409, 'TOO_MANY_WATCHES', detail)
}
