// How a publishing node asks the leaders of all partitions about ids. `id-locks.ts` answers.

import { type Clock, PublishFailure } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import { pause } from '../../replication/retry.ts'
import type { Target } from '../peers/messages.ts'
import { type Peers, takesRequests } from '../peers/peers.ts'
import type { Method, Requests } from '../peers/requests.ts'
import {
  type FoundId,
  LOCK_REQUEST,
  LOCK_RESPONSE,
  type LockRequest,
  type LockResponse,
  REMOVE_REQUEST,
  type RemoveRequest,
  UNLOCK_REQUEST,
  type WantedId,
} from './formats.ts'

const RESPONSE_MS = 5_000
/** The pauses before a shard that gave no answer, or an id that is locked, is asked for again. */
const MISSING_RETRY_MS = 50
const LOCKED_RETRY_MS = 5

export interface IdRequestsContext {
  readonly clock: Clock
  readonly peers: Peers
  readonly requests: Requests
  readonly quorumTimeoutMs: number
  readonly random: () => number
  readonly signal: AbortSignal
}

/** The locks on the first ids of a list, and what the shards know of them. */
export interface Locked {
  /** One list for each locked id, of which there is at least one. */
  readonly found: readonly (readonly FoundId[])[]
  unlock(): void
}

/** A name under which locks are asked for, and the nodes that may have some. */
interface Attempt {
  readonly name: string
  readonly nodes: Set<string>
}

export class IdRequests {
  readonly #context: IdRequestsContext
  #lastAttempt = 0

  constructor(context: IdRequestsContext) {
    this.#context = context
  }

  /** @throws {PublishFailure} if not even the first id is locked within the quorum timeout. */
  async lock(target: Target, shards: readonly number[], all: readonly WantedId[]): Promise<Locked> {
    const { clock, peers, quorumTimeoutMs, signal } = this.#context
    const endMs = clock.now() + quorumTimeoutMs
    const request = {
      node: peers.self.id,
      rank: clock.wallMs() + this.#context.random(),
      target,
      shards,
    }
    let attempt = this.#newAttempt()
    // While it waits, a connection keeps no lock but that of its first id.
    for (let ids = all; ; ids = all.slice(0, 1)) {
      const responses = await this.#askAll({ ...request, name: attempt.name, ids }, attempt)
      const missing = new Map(responses.flatMap((one) => one.missing))
      const count = missing.size > 0 ? 0 : Math.min(...responses.map((one) => one.locked))
      if (count > 0) {
        const byId = Array.from({ length: count }, (): FoundId[] => [])
        for (const one of responses.flatMap(({ found }) => found)) byId[one.index]?.push(one)
        return { found: byId, unlock: this.#unlock.bind(this, attempt) }
      }
      const isOver = clock.now() >= endMs
      if (isOver || missing.size > 0 || responses.some(({ mustYield }) => mustYield)) {
        this.#unlock(attempt)
        attempt = this.#newAttempt()
      }
      if (isOver) {
        const reasons = Array.from(
          missing,
          ([shard, why]) => `shard ${shard} may have the id: ${why}`,
        )
        throw new PublishFailure('replication', reasons[0] ?? 'another publish has locked the id')
      }
      await pause(clock, missing.size > 0 ? MISSING_RETRY_MS : LOCKED_RETRY_MS, signal)
    }
  }

  /** Resolves once the removal is in the shard's stream. @throws {PublishFailure} after the quorum timeout. */
  async remove(shard: number, request: RemoveRequest): Promise<void> {
    const { clock, quorumTimeoutMs, signal } = this.#context
    const endMs = clock.now() + quorumTimeoutMs
    const body = json.toBytes(REMOVE_REQUEST, request)
    for (;;) {
      try {
        await this.#send(this.#leaderOf(shard), 'remove_moved', shard, body)
        return
      } catch (cause) {
        const text = `shard ${shard} may still have the earlier message: ${(cause as Error).message}`
        if (clock.now() >= endMs) throw new PublishFailure('replication', text, { cause })
      }
      await pause(clock, MISSING_RETRY_MS, signal)
    }
  }

  #newAttempt(): Attempt {
    return { name: `${this.#context.peers.self.id}/${++this.#lastAttempt}`, nodes: new Set() }
  }

  /** Sends each node one request, for all the shards that it leads. */
  #askAll(request: LockRequest, { nodes }: Attempt): Promise<LockResponse[]> {
    const byNode = new Map<string | undefined, number[]>()
    for (const shard of request.shards) {
      const node = this.#leaderOf(shard)
      byNode.getOrInsert(node, []).push(shard)
      if (node !== undefined) nodes.add(node)
    }
    const ask = async (node: string | undefined, shards: number[]): Promise<LockResponse> => {
      try {
        const body = json.toBytes(LOCK_REQUEST, { ...request, shards })
        return json.parse(LOCK_RESPONSE, await this.#send(node, 'lock_ids', shards[0]!, body))
      } catch (error) {
        const missing = shards.map((shard) => [shard, (error as Error).message] as const)
        return { locked: request.ids.length, mustYield: false, found: [], missing }
      }
    }
    return Promise.all(Array.from(byNode, ([node, shards]) => ask(node, shards)))
  }

  #unlock({ name, nodes }: Attempt): void {
    const body = json.toBytes(UNLOCK_REQUEST, { name })
    for (const node of nodes) {
      // If this fails, the locks expire.
      this.#context.requests.send(node, 'unlock_ids', 0, body, RESPONSE_MS).catch(() => undefined)
    }
  }

  #leaderOf(shard: number): string | undefined {
    const leader = this.#context.peers.leaderOf(shard)
    if (leader === undefined || leader.isStalled === true) return undefined
    return takesRequests(leader) ? leader.node.id : undefined
  }

  async #send(
    node: string | undefined,
    method: Method,
    shard: number,
    body: Buffer,
  ): Promise<Buffer> {
    if (node === undefined) throw new Error('it has no leader')
    const stillLeads = (): boolean => this.#leaderOf(shard) === node
    return this.#context.requests.send(node, method, shard, body, RESPONSE_MS, stillLeads)
  }
}
