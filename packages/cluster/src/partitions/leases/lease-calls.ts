// Takes responses and renewals to whichever node serves their log now.
//
// A call is repeated until a node accepts or refuses each of its leases. That is safe because a
// token is unique to its delivery: a repeated response finds its lease ended, and changes nothing.

import { backoffMs } from '@tsq/daemon'

import { allPartitions } from '../catalog/entry.ts'
import { takesRequests } from '../peers/peers.ts'
import type { RemoteContext } from '../exchange/context.ts'
import type { QueueOf } from '../exchange/record-queue.ts'
import { type CallOutcome, type LeaseCall, OUTCOMES } from '../exchange/lease-formats.ts'
import { serveCall } from './serve-call.ts'

/**
 * A call times out after this many times the timeout of a fetch, which is adapted to the speed of
 * the link.
 */
const ANSWER_FETCHES = 2
/**
 * The waits between attempts. A handover usually takes less than the first three waits together.
 */
const BACKOFF = { firstMs: 25, maxMs: 400 }
const PREFIX_DIGITS = 6

/** The outcome of a lease, once a node that serves its log has accepted or refused the lease. */
type FinalOutcome = Exclude<CallOutcome, 'elsewhere'>

/** The outcome of each lease. A lease whose outcome is unknown has no entry. */
export type FinalOutcomes = ReadonlyMap<string, FinalOutcome>

export class LeaseCalls {
  readonly #context: RemoteContext
  readonly #queueOf: QueueOf
  /** The callbacks of the calls that await an answer, by the number of the call. */
  readonly #unanswered = new Map<number, (answer: Buffer | undefined) => void>()
  readonly #open = new Set<Promise<FinalOutcomes>>()
  #lastNumber = 0

  constructor(context: RemoteContext, queueOf: QueueOf) {
    this.#context = context
    this.#queueOf = queueOf
  }

  /**
   * Sends a call, with the first attempt at once. Never rejects.
   *
   * @param isWanted is checked before each further attempt, and must eventually return false.
   */
  send(
    call: LeaseCall,
    leases: readonly string[],
    isWanted: () => boolean,
  ): Promise<FinalOutcomes> {
    const verdicts = new Map<string, FinalOutcome>()
    const sent = this.#repeat(call, leases, verdicts, isWanted)
      .catch((error: unknown) => this.#context.broker.onDefect(error))
      .then(() => {
        this.#open.delete(sent)
        return verdicts
      })
    this.#open.add(sent)
    return sent
  }

  /** Resolves once the calls that were sent so far have ended. */
  async ended(): Promise<void> {
    await Promise.all(this.#open)
  }

  /** Answers a call from another node. */
  serve(node: string, number: number, call: LeaseCall, listed: Buffer): void {
    this.#context.shards.prioritize(call.topic, 'request')
    serveCall(this.#context.broker, call, listed, (answer) =>
      this.#queueOf(node).send('outcomes', number, {}, [answer]),
    )
  }

  onAnswer(number: number, answer: Buffer): void {
    this.#unanswered.get(number)?.(answer)
  }

  async #repeat(
    first: LeaseCall,
    leases: readonly string[],
    verdicts: Map<string, FinalOutcome>,
    isWanted: () => boolean,
  ): Promise<void> {
    const { broker, signal } = this.#context
    const { renew } = first.action
    // Only the first attempt lists all leases, so only that attempt may reclaim. A reclaim with a
    // shorter list would end the leases that it leaves out.
    const later = renew && { ...first, action: { renew: { ...renew, reclaims: false } } }
    let left = leases
    for (let retries = 0; ; retries++) {
      await this.#attempt(retries === 0 ? first : (later ?? first), left, verdicts)
      left = left.filter((lease) => !verdicts.has(lease))
      if (left.length === 0 || signal.aborted) return
      await new Promise<void>((resolve) => broker.clock.after(backoffMs(BACKOFF, retries), resolve))
      if (!isWanted()) return
    }
  }

  /** Resolves once every lease is accepted, or every node that was asked has answered or timed out. */
  #attempt(
    call: LeaseCall,
    leases: readonly string[],
    verdicts: Map<string, FinalOutcome>,
  ): Promise<void> {
    const shares = this.#sharesOf(call, leases)
    const open = new Set(leases)
    const lost = new Set<string>()
    let asking = shares.size
    return new Promise((resolve) => {
      for (const [node, share] of shares) {
        this.#ask(node, call, share, (answer) => {
          for (const [i, lease] of share.entries()) {
            const outcome = answer && OUTCOMES[answer[i]!]
            if (outcome === 'lost') lost.add(lease)
            const isAccepted = outcome === 'done' || outcome === 'unsaved' || outcome === 'stopped'
            if (isAccepted && open.delete(lease)) verdicts.set(lease, outcome)
          }
          // Wait for every node, because one node may still accept a lease that another has
          // refused. See `serveCall`.
          if (--asking > 0 && open.size > 0) return
          for (const lease of lost) if (open.delete(lease)) verdicts.set(lease, 'lost')
          resolve()
        })
      }
      if (shares.size === 0 || open.size === 0) resolve()
    })
  }

  /** The leases to send to each node. */
  #sharesOf(
    { topic, action }: LeaseCall,
    leases: readonly string[],
  ): Map<string, readonly string[]> {
    const { catalog, peers } = this.#context
    const nodes = peers.all.map(({ id }) => id)
    // A reclaim or a disconnect also acts on leases that are not listed, so it goes to every node.
    // Each node gets the whole list, since any node may have taken over a shard without this node
    // knowing.
    if (action.renew?.reclaims === true || action.disconnect !== undefined) {
      return new Map(nodes.map((node) => [node, leases]))
    }
    const partitions = allPartitions(catalog.get(topic)?.layout)
    const shares = new Map<string, string[]>()
    const nodesByPrefix = new Map<number, string[]>()
    for (const lease of leases) {
      const prefix = prefixOf(lease)
      if (!nodesByPrefix.has(prefix)) {
        // The catalog lacks the prefixes of restored logs, and of logs that are not partitions.
        // Such leases go to every node.
        const shard = partitions.find(({ idPrefix }) => idPrefix === prefix)?.shard
        const leader = shard === undefined ? undefined : peers.leaderOf(shard)
        const mayServe = (node: string): boolean =>
          shard === undefined || (leader?.node.id === node && takesRequests(leader))
        nodesByPrefix.set(prefix, nodes.filter(mayServe))
      }
      for (const node of nodesByPrefix.get(prefix)!) {
        if (!shares.has(node)) shares.set(node, [])
        shares.get(node)!.push(lease)
      }
    }
    return shares
  }

  /** @param onAnswer called once; with undefined after a timeout. */
  #ask(
    node: string,
    call: LeaseCall,
    leases: readonly string[],
    onAnswer: (answer: Buffer | undefined) => void,
  ): void {
    const { broker, peers } = this.#context
    const listed = Buffer.from(leases.join(''), 'latin1')
    if (node === peers.self.id) {
      this.#context.shards.prioritize(call.topic, 'request')
      serveCall(broker, call, listed, onAnswer)
      return
    }
    const number = (this.#lastNumber = (this.#lastNumber + 1) >>> 0)
    const end = (answer?: Buffer): void => {
      cancel()
      this.#unanswered.delete(number)
      onAnswer(answer)
    }
    const queue = this.#queueOf(node)
    const cancel = broker.clock.after(ANSWER_FETCHES * queue.fetchMs, () => end())
    this.#unanswered.set(number, end)
    queue.send('leases', number, call, [listed])
  }
}

export function prefixOf(lease: string): number {
  return Number.parseInt(lease.slice(0, PREFIX_DIGITS), 16)
}
