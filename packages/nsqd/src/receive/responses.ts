// Hot: runs for every token that a client sends back.

import { Confirmation, confirmedOutcome } from '@tsq/broker'
import {
  allPartitions,
  applyAction,
  type CallOutcome,
  channelIn,
  type LeaseAction,
} from '@tsq/cluster'
import { readIdPrefix } from '@tsq/protocol'

import type { ReceiveHost } from './host.ts'
import type { Origin } from './tokens.ts'

/**
 * How long a node looks for a log's owner, or waits for a save. After that the client must repeat
 * its request, perhaps at another node.
 */
const TRY_MS = 2_000
const SAVE_AT_ONCE = { limitMs: TRY_MS, delayMs: 0 }

export const OUTCOMES = ['ok', 'lost', 'wrong_node', 'unavailable'] as const
type ReportedOutcome = (typeof OUTCOMES)[number]
/**
 * `unsaved` means that a response is applied, but is not durable yet. `stopped` means that a lease is
 * renewed, but that its message is cancelled.
 */
export type Outcome = ReportedOutcome | 'unsaved' | 'stopped'

/**
 * Reports an unsaved response as `unavailable`, so that the client repeats it like a response that
 * has not reached its log.
 */
export function reportedOutcome(outcome: Outcome): ReportedOutcome {
  if (outcome === 'stopped') return 'ok'
  return outcome === 'unsaved' ? 'unavailable' : outcome
}

/** Takes responses and renewals to the log that has each lease, here or on another node. */
export class LeaseResponses {
  readonly counts: Record<ReportedOutcome, number> = {
    ok: 0,
    lost: 0,
    wrong_node: 0,
    unavailable: 0,
  }
  readonly #host: ReceiveHost

  constructor(host: ReceiveHost) {
    this.#host = host
  }

  /**
   * Resolves to the outcome of each lease. The outcome is `ok` only for a response that is as
   * durable as a publish. This node's logs are changed synchronously, before the call returns.
   */
  async apply(origin: Origin, leases: readonly string[], action: LeaseAction): Promise<Outcome[]> {
    const { replication } = this.#host
    const confirmation = action.renew === undefined ? new Confirmation() : undefined
    const channel = this.#host.broker.find(origin.topic)?.channels.get(origin.channel)
    const local = applyAction(channel, action, Buffer.from(leases.join(''), 'latin1'), confirmation)
    const saving =
      confirmation?.isEmpty === false &&
      new Promise<boolean>((resolve) => confirmation.wait(SAVE_AT_ONCE, resolve))
    const outcomes =
      replication?.isReplicated(origin.topic) === true
        ? await this.#askCluster(origin, leases, action, local)
        : local.map((outcome, i) => this.#outcomeAlone(origin, leases[i]!, outcome))
    if (saving !== false) {
      const isSaved = await saving
      for (const [i, outcome] of local.entries()) {
        const confirmed = outcome === 'stopped' ? outcome : confirmedOutcome(outcome, isSaved)
        if (confirmed !== outcome) outcomes[i] = outcomeOf(confirmed, action)
      }
    }
    for (const outcome of outcomes) this.counts[reportedOutcome(outcome)] += 1
    return outcomes
  }

  /** The outcome of a lease in a topic whose logs no other node can serve. */
  #outcomeAlone(origin: Origin, lease: string, outcome: CallOutcome): Outcome {
    // Accept a valid lease before comparing the node's address, which may have changed in a
    // restart.
    if (outcome === 'done') return 'ok'
    if (outcome === 'unsaved' || outcome === 'stopped') return outcome
    // Independent nodes can issue equal ids, so this node's `lost` says nothing about a lease from
    // another node.
    if (origin.node !== this.#host.address()) return 'wrong_node'
    return outcome === 'elsewhere' && this.#hasLog(origin, lease) ? 'unavailable' : 'lost'
  }

  #hasLog(origin: Origin, lease: string): boolean {
    const prefix = prefixOf(lease)
    const parts = this.#host.broker.find(origin.topic)?.parts ?? []
    return parts.some((one) => one.channels.has(origin.channel) && one.idPrefixes.includes(prefix))
  }

  async #askCluster(
    origin: Origin,
    leases: readonly string[],
    action: LeaseAction,
    local: readonly CallOutcome[],
  ): Promise<Outcome[]> {
    const { broker, replication } = this.#host
    const passed = leases.filter((_, i) => local[i] === 'elsewhere')
    if (passed.length === 0) return local.map((outcome) => outcomeOf(outcome, action))
    const wasWhole = this.#isClusterWhole(origin)
    const endMs = broker.clock.now() + TRY_MS
    const verdicts = await replication!.coordinator?.leaseCalls.send(
      { topic: origin.topic, channel: origin.channel, action },
      passed,
      () => broker.clock.now() < endMs,
    )
    const isWhole = wasWhole && this.#isClusterWhole(origin)
    return leases.map((lease, i) => {
      const verdict = local[i] === 'elsewhere' ? verdicts?.get(lease) : local[i]
      if (verdict !== undefined) return outcomeOf(verdict, action)
      return isWhole ? this.#outcomeUnclaimed(origin, lease) : 'unavailable'
    })
  }

  /** Whether every shard has a leader that this node reaches, and no log of the topic is frozen. */
  #isClusterWhole({ topic }: Origin): boolean {
    const { broker, replication } = this.#host
    if (broker.replicated.switchovers.has(topic)) return false
    if (broker.isStopping || replication!.whyNotDelivering !== undefined) return false
    return replication!.coordinator!.reachesAllShards
  }

  /**
   * The outcome of a lease that no node has claimed, although all shards are served. Unless the
   * lease's log is known to exist, the log has been deleted. The outcome must then be final, or the
   * client would repeat its request for ever.
   */
  #outcomeUnclaimed(origin: Origin, lease: string): Outcome {
    if (this.#hasLog(origin, lease)) return 'unavailable'
    const entry = this.#host.replication!.coordinator!.catalog.get(origin.topic)
    if (entry?.layout === undefined)
      return origin.node === this.#host.address() ? 'lost' : 'wrong_node'
    const prefix = prefixOf(lease)
    const isPartition = allPartitions(entry.layout).some(({ idPrefix }) => idPrefix === prefix)
    return isPartition && channelIn(entry, origin.channel) !== undefined ? 'unavailable' : 'lost'
  }
}

/** The outcome of a lease whose log has answered. */
function outcomeOf(outcome: CallOutcome, { renew }: LeaseAction): Outcome {
  if (outcome === 'stopped') return outcome
  if (outcome === 'done') return 'ok'
  return outcome === 'unsaved' && renew === undefined ? 'unsaved' : 'lost'
}

function prefixOf(lease: string): number {
  return readIdPrefix(Buffer.from(lease, 'latin1'), 0)
}
