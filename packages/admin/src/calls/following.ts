// Follows a job at one node, until the job has ended or that node cannot tell.

import {
  type JobChange,
  type JobUpdate,
  type JobWatch,
  WATCH_PATH,
  type WatchResponse,
} from '@tsq/protocol'

import type { Transport } from '../api/transport.ts'
import { SourceError } from '../http/upstream-error.ts'
import { WatchClient } from './watch-client.ts'

export type Watched = Omit<JobWatch, 'key'>

export interface FollowOptions {
  /** Must not be shared by many calls, since each adds a listener to it. */
  readonly signal: AbortSignal
  /** Gets the updates before the last one. */
  readonly onChange?: ((change: JobChange) => void) | undefined
}

export class Following {
  readonly #transport: Transport
  readonly #clients = new Map<string, WatchClient<Watched>>()

  constructor(transport: Transport) {
    this.#transport = transport
  }

  /** Resolves to the last update. @throws {SourceError}, or the signal's reason. */
  lastUpdate(
    node: string,
    watch: Watched,
    { signal, onChange }: FollowOptions,
  ): Promise<JobUpdate> {
    signal.throwIfAborted()
    return new Promise<JobUpdate>((resolve, reject) => {
      const fail = (error: unknown): void => {
        signal.removeEventListener('abort', onAbort)
        stop()
        reject(error)
      }
      const onAbort = (): void => fail(signal.reason)
      const onUpdate = (update: JobUpdate): void => {
        if (update.outcome === 'changed') return onChange?.(update)
        signal.removeEventListener('abort', onAbort)
        resolve(update)
      }
      const stop = this.#clientOf(node).watch(watch, { onUpdate, onError: fail })
      signal.addEventListener('abort', onAbort)
    })
  }

  #clientOf(node: string): WatchClient<Watched> {
    const client =
      this.#clients.get(node) ??
      new WatchClient<Watched>(async (request) => {
        const body = JSON.stringify(request)
        const post = { method: 'POST', path: WATCH_PATH, params: {}, body } as const
        const response = await this.#transport.request(node, { ...post, workMs: request.wait_ms })
        if (typeof response['watcher'] === 'string' && Array.isArray(response['updates']))
          return response as unknown as WatchResponse
        throw new SourceError(`invalid response from ${node}: it has no updates`, node, 200)
      })
    this.#clients.set(node, client)
    return client
  }
}
