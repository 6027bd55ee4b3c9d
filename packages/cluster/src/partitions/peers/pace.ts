// Finds the node that is much slower than the others. See docs/dev/failover.md#a-slow-node-steps-aside.
//
// A slow network and a disk that blocks the process look alike from outside, while the node itself
// finds everybody else slow. So each node pings the others on the path that messages take, and
// announces which of them answer late. A node is slow when all the others name it.
//
// A node that restores a shard answers late too, and announces why. Holding that against it would
// move its shards to a node that is then late for the same reason.

import type { Clock, Logger } from '@tsq/broker'

import {
  CLOSING_MS,
  DROPOUT_MS,
  GRACE_TICKS,
  LATE_PING_MS,
  PAUSED_MS,
  PING_MS,
  PING_TIMEOUT_MS,
  RESENT_PING_MS,
  SLOW_SCORE,
  UNHEARD_VERDICT_TICKS,
  VERDICT_TICKS,
} from '../../detection/times.ts'
import type { Delay } from '../../detection/trust.ts'
import { pause } from '../../replication/retry.ts'
import type { Peers } from './peers.ts'
import type { Status } from './status.ts'
import type { Requests } from './requests.ts'

export const SLOW = 'much slower than the other nodes'
/** Other nodes must answer this many pings in time while one is awaited, or the fault may be this node's. */
const OTHER_RESPONSES = 2
const EMPTY = Buffer.alloc(0)

const names = (judge: Status, node: string): boolean => judge.slowNodes!.includes(node)

/**
 * Whether all others find this node slow, while two are quick together and can take its shards.
 *
 * @param wasOutpaced it then stays so while those two are slow for a time, as under its share of the load.
 */
export function isOutpaced(id: string, others: readonly Status[], wasOutpaced = false): boolean {
  const judges = others.filter(({ slowNodes }) => slowNodes !== undefined)
  if (!judges.every((judge) => names(judge, id))) return false
  const able = judges.filter(({ isAvailable }) => isAvailable)
  if (wasOutpaced) return able.length > 1
  return able.some((one) => able.some((other) => other !== one && !names(other, one.id)))
}

export interface PaceContext {
  readonly clock: Clock
  readonly logger: Logger
  readonly peers: Pick<Peers, 'heardMs' | 'others' | 'self'>
  readonly requests: Pick<Requests, 'handle' | 'send'>
  readonly signal: AbortSignal
}

/** What this node has measured of another. */
interface Pinged {
  score: number
  isNamed: boolean
  isPinging: boolean
  heardMs: number
  /** When the ping that has no response yet was sent. */
  sentMs: number
  /** A response that takes this long is late. It falls with the quickest response. */
  lateMs: number
  /** Whether a response has come late since the last tick. */
  wasLate: boolean
  /** Whether its last announcement had a shard that it owns and does not serve, which it is restoring or closing. */
  isRestoring: boolean
  /** Whether it has been restoring at any time since the latest ping was sent. */
  wasRestoring: boolean
  /** The consecutive ticks at which all others found it slow. */
  slowTicks: number
}

export class Pace {
  /** Called once when another node becomes overdue. */
  onOverdue: (id: string) => void = () => undefined
  /** Called when a node has left a ping unanswered for long, while others answered theirs. */
  onDropout: (id: string, delay: Delay) => void = () => undefined
  readonly #context: PaceContext
  /** By node id. */
  readonly #pinged = new Map<string, Pinged>()
  #timelyResponses = 0
  #isSlow = false
  /** The ticks since the others last confirmed that this node is slow. */
  #verdictAge = 0
  #slowSinceMs = -Infinity

  constructor(context: PaceContext) {
    this.#context = context
    context.requests.handle('ping', async () => undefined)
  }

  /** Whether new consumers should go to the other nodes. */
  get isSlow(): boolean {
    return this.#isSlow
  }

  /** Whether it should lead no shard. If it hears nobody, it may be the last node. */
  get leavesShards(): boolean {
    return (
      this.isSlow && (this.#verdictAge < VERDICT_TICKS || this.#context.peers.others.length > 0)
    )
  }

  get closesConsumers(): boolean {
    return this.isSlow && this.#context.clock.now() - this.#slowSinceMs < CLOSING_MS
  }

  /** Whether another node is slow, and has had its time to step aside. */
  isOverdue(id: string): boolean {
    return (this.#pinged.get(id)?.slowTicks ?? 0) > GRACE_TICKS
  }

  /** For this node's announcement. */
  get slowNodes(): string[] {
    return [...this.#pinged].filter(([, { isNamed }]) => isNamed).map(([id]) => id)
  }

  /** Call once a second. */
  tick(): void {
    for (const [id, pinged] of this.#pinged) {
      this.#score(id, pinged)
      this.#countSlowTicks(id, pinged)
    }
    for (const id of this.#targets) {
      const pinged = this.#pinged.getOrInsertComputed(id, unmeasured)
      if (!pinged.isPinging) void this.#keepPinging(id, pinged)
    }
    if (this.#isSlow) this.#ageVerdict()
  }

  #ageVerdict(): void {
    const { logger, peers } = this.#context
    const { self, others } = peers
    const agrees = ({ isAvailable, slowNodes = [] }: Status): boolean =>
      isAvailable && slowNodes.includes(self.id)
    const cannotTell = others.length < 2 && others.every(agrees)
    this.#isSlow = ++this.#verdictAge < (cannotTell ? UNHEARD_VERDICT_TICKS : VERDICT_TICKS)
    if (!this.#isSlow) logger.info(`no longer ${SLOW}`)
  }

  /** Call when a node has announced itself. A process that stutters may not run until its next tick. */
  statusChanged(): void {
    const { clock, logger, peers } = this.#context
    for (const { id, shards } of peers.others) {
      const pinged = this.#pinged.get(id)
      if (pinged === undefined) continue
      pinged.isRestoring = shards.some(({ term, isServing }) => term > 0 && !isServing)
      pinged.wasRestoring ||= pinged.isRestoring
    }
    if (!isOutpaced(peers.self.id, peers.others, this.isSlow)) return
    if (!this.isSlow) {
      this.#slowSinceMs = clock.now()
      logger.warn(`${SLOW}: leaving the shards and the consumers of partitioned topics to them`, {
        code: 'consumers_turned_away',
        about: 'cluster',
      })
    }
    this.#isSlow = true
    this.#verdictAge = 0
  }

  /** Of two nodes, neither could tell which is the slow one. */
  get #targets(): string[] {
    const able = this.#context.peers.others.filter(({ slowNodes }) => slowNodes !== undefined)
    return able.length < 2 ? [] : able.map(({ id }) => id)
  }

  #score(id: string, pinged: Pinged): void {
    const { clock, peers } = this.#context
    // A node whose announcements are late gets no pings, which must not clear its score.
    const isUnheard = !peers.others.some((other) => other.id === id)
    const isAwaited = isUnheard || clock.now() - pinged.sentMs >= pinged.lateMs
    const isLate = pinged.wasLate || (isAwaited && !isExcused(pinged))
    pinged.heardMs = Math.max(pinged.heardMs, peers.heardMs(id))
    const step = isLate && clock.now() - pinged.heardMs < PAUSED_MS ? SLOW_SCORE.late : -1
    pinged.wasLate = false
    pinged.score = Math.min(Math.max(pinged.score + step, 0), SLOW_SCORE.max)
    pinged.isNamed = pinged.score >= (pinged.isNamed ? 1 : SLOW_SCORE.named)
    if (pinged.score === 0 && !pinged.isPinging) this.#pinged.delete(id)
  }

  #countSlowTicks(id: string, pinged: Pinged): void {
    const { self, others } = this.#context.peers
    const judges = [self, ...others].filter((node) => node.id !== id)
    pinged.slowTicks = isOutpaced(id, judges, pinged.slowTicks > 0) ? pinged.slowTicks + 1 : 0
    if (pinged.slowTicks === GRACE_TICKS + 1) this.onOverdue(id)
  }

  async #keepPinging(id: string, pinged: Pinged): Promise<void> {
    const { clock, requests, signal } = this.#context
    pinged.isPinging = true
    while (!signal.aborted && this.#targets.includes(id)) {
      pinged.sentMs = clock.now()
      pinged.wasRestoring = pinged.isRestoring
      const timelyBefore = this.#timelyResponses
      const response = await requests
        .send(id, 'ping', 0, EMPTY, PING_TIMEOUT_MS)
        .catch(() => undefined)
      const tookMs = clock.now() - pinged.sentMs
      const haveOthersAnswered = this.#timelyResponses - timelyBefore >= OTHER_RESPONSES
      // A dropout may have begun while the previous response was on its way.
      const isDropout = tookMs >= DROPOUT_MS - PING_MS - RESENT_PING_MS && haveOthersAnswered
      if (isDropout && !isExcused(pinged)) {
        this.onDropout(id, { sinceMs: pinged.sentMs, wasAnswered: response !== undefined })
      }
      if (tookMs >= pinged.lateMs && !isExcused(pinged)) pinged.wasLate = true
      if (response !== undefined && tookMs < LATE_PING_MS) {
        this.#timelyResponses += 1
        pinged.lateMs = Math.min(pinged.lateMs, tookMs + RESENT_PING_MS)
      }
      pinged.sentMs = Infinity
      await pause(clock, PING_MS, signal).catch(() => undefined)
    }
    pinged.isPinging = false
  }
}

/** A restore does not excuse a node that was slow before. */
function isExcused({ wasRestoring, isNamed }: Pinged): boolean {
  return wasRestoring && !isNamed
}

function unmeasured(): Pinged {
  return {
    score: 0,
    isNamed: false,
    isPinging: false,
    heardMs: 0,
    sentMs: Infinity,
    lateMs: LATE_PING_MS,
    wasLate: false,
    isRestoring: false,
    wasRestoring: false,
    slowTicks: 0,
  }
}
