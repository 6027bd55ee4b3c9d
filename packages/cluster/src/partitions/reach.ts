// Decides whether clients of partitioned topics would be better served by another node.
// See docs/dev/adr/0044-remote-delivery.md.
//
// A node cannot tell from NATS's silence whether it is cut off or NATS is down for everybody. So
// while it lacks a shard, it asks the other nodes how many they reach, on a path that does not
// depend on NATS.

import type { Clock, Logger } from '@tsq/broker'

import type { Status } from './peers/peers.ts'

/** A `ProducerPool` recognizes this reason for a refusal, and turns to another node. */
export const CUT_OFF = 'cut off from the cluster'
/** How long a node must be worse off than the others. They recover from a failover seconds apart. */
export const CUT_OFF_AFTER_MS = 8_000
/** A node that reaches every shard forgets another that has been silent for this long. */
const FORGET_MS = 60_000

/** How much of the cluster works for one node. */
export interface Reach {
  /** The number of shards with partitions whose messages it cannot deliver. */
  readonly lacking: number
  /** Whether NATS acknowledges its writes. */
  readonly hasQuorum: boolean
}

export const NO_REACH: Reach = { lacking: Infinity, hasQuorum: false }

/** Resolves within seconds, with undefined if the node at this HTTP address does not tell. */
export type AskNode = (address: string) => Promise<Reach | undefined>

/**
 * Whether other nodes serve clients better, or may do so unseen.
 *
 * @param others undefined for each node that did not answer.
 */
export function isWorseOff(own: Reach, others: readonly (Reach | undefined)[]): boolean {
  if (own.lacking === 0) return false
  const answers = others.filter((one) => one !== undefined)
  if (answers.some((one) => one.hasQuorum && one.lacking < own.lacking)) return true
  if (own.hasQuorum) return false
  const isInMajority = 2 * (answers.length + 1) > others.length + 1
  return !isInMajority
}

export interface ReachContext {
  readonly clock: Clock
  readonly logger: Logger
  readonly askNode: AskNode | undefined
  own(): Reach
}

export interface KnownNode {
  /** Its HTTP address. */
  readonly address: string
  /** Undefined unless it takes direct connections. */
  readonly tcpAddress: string | undefined
  readonly heardMs: number
}

export class ReachWatch {
  isCutOff = false
  /** The other nodes that have announced themselves, by address. None is forgotten during a fault. */
  readonly nodes = new Map<string, KnownNode>()
  readonly #context: ReachContext
  #worseSinceMs = Infinity
  #isAsking = false

  constructor(context: ReachContext) {
    this.#context = context
  }

  /** Call for each announcement of another node. */
  heard({ address, direct }: Status): void {
    // A node announces itself before it listens, and may not know its port until then.
    if (address.endsWith(':0')) return
    const heardMs = this.#context.clock.now()
    this.nodes.set(address, { address, tcpAddress: direct?.address, heardMs })
  }

  /** Call once a second. */
  async tick(): Promise<void> {
    const { askNode, clock } = this.#context
    const own = this.#context.own()
    if (own.lacking === 0) {
      this.#record(false, clock.now())
      if (own.hasQuorum) this.#forgetBefore(clock.now() - FORGET_MS)
      return
    }
    if (askNode === undefined || this.#isAsking) return
    this.#isAsking = true
    const askedMs = clock.now()
    try {
      const others = await Promise.all(Array.from(this.nodes.keys(), (node) => askNode(node)))
      this.#record(isWorseOff(this.#context.own(), others), askedMs)
    } finally {
      this.#isAsking = false
    }
  }

  #forgetBefore(ms: number): void {
    for (const { address, heardMs } of this.nodes.values()) {
      if (heardMs < ms) this.nodes.delete(address)
    }
  }

  #record(isWorse: boolean, sinceMs: number): void {
    const { clock, logger } = this.#context
    this.#worseSinceMs = isWorse ? Math.min(this.#worseSinceMs, sinceMs) : Infinity
    const isCutOff = clock.now() - this.#worseSinceMs >= CUT_OFF_AFTER_MS
    if (isCutOff === this.isCutOff) return
    this.isCutOff = isCutOff
    if (isCutOff) logger.error(`${CUT_OFF}: turning away the clients of partitioned topics`)
    else logger.info(`no longer ${CUT_OFF}`)
  }
}
