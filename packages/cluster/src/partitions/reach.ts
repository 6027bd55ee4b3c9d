// Decides whether clients of partitioned topics would be better served by another node.
// See docs/dev/partitions.md#a-node-that-is-cut-off.
//
// A node cannot tell from NATS's silence whether it is cut off or NATS is down for everybody. So
// while it lacks a shard, it asks the other nodes which ones they lack, on a path that does not
// depend on NATS.

import type { Clock, Logger } from '@tsq/broker'
import { backoffMs } from '@tsq/daemon'

import { CUT_OFF_AFTER_MS } from '../detection/times.ts'
import type { Status } from './peers/status.ts'

export const CUT_OFF = 'cut off from the cluster'
/** A node that reaches every shard forgets another that has been silent for this long. */
const FORGET_MS = 60_000
/** While all is well, a node tests whether it can ask the others: soon at first, and then rarely. */
const TEST_BACKOFF = { firstMs: 1_000, maxMs: 60_000 }
/** A path counts as closed after this many failed tests in a row. One may meet the start of a fault. */
const FAILED_TESTS = 2

/** How much of the cluster works for one node. */
export interface Reach {
  /** The shards with partitions whose messages it cannot deliver. */
  readonly lacking: readonly number[]
  /** Whether NATS acknowledges its writes. */
  readonly hasQuorum: boolean
}

/** Of a node that fails its probe. No other is worse off than one without a quorum. */
export const NO_REACH: Reach = { lacking: [], hasQuorum: false }

/** Resolves within seconds, with undefined if the node at this HTTP address does not tell. */
export type AskNode = (address: string) => Promise<Reach | undefined>

/**
 * - `lost`: it used to answer, and is now heard neither over HTTP nor through NATS.
 * - `unknown`: it does not answer, which may be by design.
 */
export type Answer = Reach | 'lost' | 'unknown'

/** Whether another node delivers all that this one does and more, or may do so unseen. */
export function isWorseOff(own: Reach, others: readonly Answer[]): boolean {
  if (own.lacking.length === 0) return false
  const isBetter = ({ hasQuorum, lacking }: Reach): boolean =>
    hasQuorum &&
    lacking.length < own.lacking.length &&
    lacking.every((shard) => own.lacking.includes(shard))
  if (others.some((one) => typeof one === 'object' && isBetter(one))) return true
  const lost = others.filter((one) => one === 'lost')
  return !own.hasQuorum && 2 * lost.length > others.length
}

export interface ReachContext {
  readonly clock: Clock
  readonly logger: Logger
  readonly askNode: AskNode | undefined
  own(): Reach
  /** Whether the process with this id still announces itself. */
  isHeard(id: string): boolean
}

export interface KnownNode {
  readonly id: string
  /** Its HTTP address. */
  readonly address: string
  /** Undefined unless it takes direct connections. */
  readonly tcpAddress: string | undefined
  readonly heardMs: number
  readonly path: PathTests
}

/** Whether a process could be asked while the cluster worked. */
interface PathTests {
  isOpen: boolean
  /** In a row. */
  failures: number
  nextMs: number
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
  heard({ id, address, direct }: Status): void {
    // A node announces itself before it listens, and may not know its port until then.
    if (address.endsWith(':0')) return
    const heardMs = this.#context.clock.now()
    const known = this.nodes.get(address)
    const path = known?.id === id ? known.path : { isOpen: false, failures: 0, nextMs: heardMs }
    this.nodes.set(address, { id, address, tcpAddress: direct?.address, heardMs, path })
  }

  /** Call once a second. Asks nobody unless the cluster has shards. */
  async tick(hasShards: boolean): Promise<void> {
    const { askNode, clock } = this.#context
    const own = this.#context.own()
    if (own.lacking.length === 0) {
      this.#record(this.#isReturning(own), clock.now())
      if (!own.hasQuorum) return
      this.#forgetBefore(clock.now() - FORGET_MS)
      if (askNode === undefined || !hasShards) return
      await Promise.all(Array.from(this.nodes.values(), (node) => this.#test(node, askNode)))
      return
    }
    if (askNode === undefined || this.#isAsking) return
    this.#isAsking = true
    const askedMs = clock.now()
    try {
      const asked = Array.from(this.nodes.values(), (node) => this.#ask(node, askNode))
      const others = await Promise.all(asked)
      const ownNow = this.#context.own()
      const hasOtherQuorum = others.some((one) => typeof one === 'object' && one.hasQuorum)
      const isWorse = isWorseOff(ownNow, others) || (hasOtherQuorum && this.#isReturning(ownNow))
      this.#record(isWorse, askedMs)
    } finally {
      this.#isAsking = false
    }
  }

  /** Whether this node is cut off, and NATS has not answered it since. */
  #isReturning({ hasQuorum }: Reach): boolean {
    return this.isCutOff && !hasQuorum
  }

  async #ask({ id, address, path }: KnownNode, askNode: AskNode): Promise<Answer> {
    const reach = await askNode(address)
    path.isOpen ||= reach !== undefined
    return reach ?? (path.isOpen && !this.#context.isHeard(id) ? 'lost' : 'unknown')
  }

  /** The HTTP ports may be closed between the nodes. */
  async #test({ id, address, path }: KnownNode, askNode: AskNode): Promise<void> {
    const { clock } = this.#context
    if (clock.now() < path.nextMs || !this.#context.isHeard(id)) return
    path.nextMs = Infinity
    const hasAnswered = (await askNode(address)) !== undefined
    path.failures = hasAnswered ? 0 : path.failures + 1
    path.isOpen = hasAnswered || (path.isOpen && path.failures < FAILED_TESTS)
    const waitMs = path.isOpen ? TEST_BACKOFF.maxMs : backoffMs(TEST_BACKOFF, path.failures - 1)
    path.nextMs = clock.now() + waitMs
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
    if (isCutOff)
      logger.error(`${CUT_OFF}: turning away the clients of partitioned topics`, {
        code: 'consumers_turned_away',
        about: 'cluster',
      })
    else logger.info(`no longer ${CUT_OFF}`)
  }
}
