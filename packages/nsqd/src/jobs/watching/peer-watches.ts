// Watches the jobs that other nodes of a replicated cluster have, in the protocol of `POST /watch`.

import { SourceError } from '@tsq/admin'
import { WatchClient } from '@tsq/admin/calls'
import type { Replication } from '@tsq/cluster'
import type { WatchRequest, WatchResponse } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import { READ_MS } from '../cluster/peer-calls.ts'
import { unknown } from '../node-call.ts'
import { type CheckedWatch, type NodeWatch, type Tell, watcherNotFound } from './watcher.ts'

/** Each waiting request takes one of the slots that job calls to its node need too. */
const MAX_FORWARDED = 64

type Request = WatchRequest<CheckedWatch>
type PeerResponse =
  | WatchResponse
  | { readonly error: Pick<CallError, 'status' | 'code' | 'detail'> }

export class PeerWatches {
  readonly #replication: Replication
  readonly #clients = new Map<string, WatchClient<NodeWatch>>()
  /** The number of forwarded requests that wait, by node. */
  readonly #forwarded = new Map<string, number>()

  /** @param serve answers the requests of the other nodes, which have checked the permissions. */
  constructor(replication: Replication, serve: (request: Request) => Promise<WatchResponse>) {
    this.#replication = replication
    replication.answerWatches = (request) =>
      serve(request).catch((error: unknown): PeerResponse => {
        if (!(error instanceof CallError)) throw error
        return { error: { status: error.status, code: error.code, detail: error.detail } }
      })
  }

  /** Empty until this node has reached NATS. */
  get ownId(): string {
    return this.#replication.coordinator?.peers.self.id ?? ''
  }

  /** Returns the function that ends the watch. */
  follow(address: string, watch: NodeWatch, tell: Tell): () => void {
    const fail = (reason: string): void =>
      tell(unknown('INCOMPLETE', `${address} has the job, but ${reason}`, false))
    const peer = this.#replication.coordinator?.peers.others.find((one) => one.address === address)
    if (peer === undefined) {
      fail('has left')
      return () => {}
    }
    const client =
      this.#clients.get(peer.id) ??
      new WatchClient<NodeWatch>((request) =>
        this.#send(peer.id, request).catch(({ status, code, detail = code }: CallError) => {
          throw new SourceError(detail, address, status, undefined, code)
        }),
      )
    this.#clients.set(peer.id, client)
    const onError = (error: unknown): void => {
      this.#clients.delete(peer.id)
      fail(`did not answer (${(error as Error).message})`)
    }
    return client.watch(watch, { onUpdate: (update) => tell(withoutKey(update)), onError })
  }

  /**
   * Passes on a request that a load balancer has sent to another node than its watcher's. If that
   * fails, the caller creates a watcher anew.
   *
   * @throws {CallError}
   */
  async forward(node: string, request: Request): Promise<WatchResponse> {
    const count = this.#forwarded.get(node) ?? 0
    const isKnown = this.#replication.coordinator?.peers.find(node) !== undefined
    if (!isKnown || count >= MAX_FORWARDED) throw watcherNotFound()
    this.#forwarded.set(node, count + 1)
    try {
      return await this.#send(node, request)
    } catch {
      throw watcherNotFound()
    } finally {
      const left = this.#forwarded.get(node)! - 1
      if (left === 0) this.#forwarded.delete(node)
      else this.#forwarded.set(node, left)
    }
  }

  /** @throws {CallError} */
  async #send(node: string, request: Request): Promise<WatchResponse> {
    const { routes } = this.#replication.coordinator!
    const timeoutMs = READ_MS + (request.wait_ms ?? 0)
    const response = await routes.sendWatches<PeerResponse>(node, request, timeoutMs)
    if ('reason' in response) throw new CallError(503, 'INCOMPLETE', response.reason)
    if (!('error' in response)) return response
    const { status, code, detail } = response.error
    throw new CallError(status, code, detail)
  }
}

/** The key is that of this node's own watch, which its caller must not see. */
function withoutKey<Update extends object>(update: Update): Update {
  const { key: _key, ...rest } = update as Update & { readonly key: number }
  return rest as Update
}
