// The leaders' side of a replacement or cancellation, whose id any partition may have.
// See docs/dev/partitions.md#ids-across-keys.

import { asFoundBy, type Clock, holdsId, idStateIn, type TopicPart, whenStored } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import type { Target } from '../peers/messages.ts'
import type { Peers } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import type { Shards } from './shards.ts'
import {
  type FoundId,
  LOCK_REQUEST,
  LOCK_RESPONSE,
  type LockRequest,
  type LockResponse,
  REMOVE_REQUEST,
  type RemoveRequest,
  UNLOCK_REQUEST,
} from '../ids/formats.ts'

/** A partition that moves have stopped for this long delivers again before it takes further ones. */
const OVERLAP_MS = 20

export interface LocksContext {
  readonly clock: Clock
  readonly peers: Peers
  readonly requests: Requests
  readonly quorumTimeoutMs: number
  readonly shards: Pick<Shards, 'led'>
}

/** One request's lock on one id. Publishes for the same shard share an id, since that shard orders them. */
interface Lock {
  readonly request: LockRequest
  /** The topic and the id. */
  readonly key: string
  readonly shard: number
  /** Set if another shard has the id, so that the publish takes more than one step. */
  readonly isExclusive: boolean
  /** False while it waits for a younger publish. */
  isHeld: boolean
}

/** What a request keeps until it is unlocked. */
interface Grant {
  readonly request: LockRequest
  readonly sinceMs: number
  readonly parts: Map<number, TopicPart>
  readonly locks: Lock[]
  /** The pending messages that it may replace from another shard. Their logs deliver nothing. */
  readonly moving: { readonly part: TopicPart; readonly messageId: string }[]
}

/**
 * The ids that are being replaced or cancelled. The locks are only in memory: if one is lost, an id may
 * be stored twice, but no message is lost. Each publishing connection has at most one request.
 */
export class IdLocks {
  readonly #context: LocksContext
  readonly #grants = new Map<string, Grant>()
  readonly #locks = new Map<string, Set<Lock>>()
  readonly #stopped = new Map<TopicPart, { readonly sinceMs: number; count: number }>()

  constructor(context: LocksContext) {
    this.#context = context
    const { requests } = context
    requests.handle('lock_ids', async (_, body) =>
      json.toBytes(LOCK_RESPONSE, await this.#lock(json.parse(LOCK_REQUEST, body))),
    )
    requests.handle('unlock_ids', async (_, body) => {
      this.#unlock(json.parse(UNLOCK_REQUEST, body).name)
    })
    requests.handle('remove_moved', async (shard, body) =>
      this.#remove(shard, json.parse(REMOVE_REQUEST, body)),
    )
  }

  /** Whether a replacement of this message may be on its way to another partition. */
  isMoving(topic: string, messageId: string): boolean {
    return [...this.#grants.values()].some(({ moving }) =>
      moving.some((one) => one.part.name === topic && one.messageId === messageId),
    )
  }

  /** Ends the locks of nodes that have failed, and those whose unlocking was lost. */
  tick(): void {
    const { clock, peers, quorumTimeoutMs } = this.#context
    for (const { request, sinceMs } of this.#grants.values()) {
      const isGone = request.node !== peers.self.id && peers.find(request.node) === undefined
      if (isGone || clock.now() - sinceMs > quorumTimeoutMs) this.#unlock(request.name)
    }
  }

  async #lock(request: LockRequest): Promise<LockResponse> {
    this.#unlock(request.name)
    const sinceMs = this.#context.clock.now()
    const grant: Grant = { request, sinceMs, parts: new Map(), locks: [], moving: [] }
    this.#grants.set(request.name, grant)
    const { found, missing } = this.#lookUp(grant)
    let locked = 0
    let mustYield = false
    for (; locked < request.ids.length; locked++) {
      const outcome = this.#lockOne(grant, locked, found[locked]!)
      mustYield = outcome === 'yield' && locked === 0
      if (outcome !== 'locked') break
    }
    // A retry must not be acknowledged, nor a message removed, for one that a failover could lose.
    const reported = found.slice(0, locked).flat()
    const decisive = reported.filter(
      ({ applied, shard, index }) => applied !== undefined || shard !== request.ids[index]!.shard,
    )
    const parts = new Set(decisive.map(({ shard }) => grant.parts.get(shard)!))
    await Promise.all(Array.from(parts, whenAllStored))
    return { locked, mustYield, found: reported, missing }
  }

  /** `found` has one list for each id. */
  #lookUp({ request, parts }: Grant): { found: FoundId[][]; missing: [number, string][] } {
    const wanted = request.ids.map(({ id, token }) => ({
      id: Buffer.from(id, 'latin1'),
      token: token === undefined ? undefined : Buffer.from(token, 'latin1'),
    }))
    const found = wanted.map((): FoundId[] => [])
    const missing: [number, string][] = []
    for (const shard of request.shards) {
      try {
        const part = this.#partIn(shard, request.target)
        if (part === undefined) continue
        parts.set(shard, part)
        wanted.forEach(({ id, token }, index) => {
          const state = idStateIn(part, idIn(part, id), token)
          if (state !== undefined) found[index]!.push({ ...state, index, shard })
        })
      } catch (error) {
        missing.push([shard, (error as Error).message])
      }
    }
    return { found, missing }
  }

  /**
   * The wait-die scheme: a publish waits for a younger one and yields to an older one, so no two wait
   * for each other on different nodes. A waiting lock is recorded, so that later ones cannot starve it.
   */
  #lockOne(grant: Grant, index: number, found: readonly FoundId[]): 'locked' | 'wait' | 'yield' {
    const { request } = grant
    const { id, shard, replaces } = request.ids[index]!
    const elsewhere = found.filter((one) => one.shard !== shard && one.holder !== undefined)
    const key = `${request.target.topic} ${id}`
    const lock: Lock = { request, key, shard, isExclusive: elsewhere.length > 0, isHeld: false }
    const locks = this.#locks.get(key) ?? new Set()
    const rivals = [...locks].filter((other) => conflicts(lock, other))
    if (rivals.some((other) => other.request.rank <= request.rank)) return 'yield'
    this.#locks.set(key, locks.add(lock))
    grant.locks.push(lock)
    if (rivals.some(({ isHeld }) => isHeld)) return 'wait'
    lock.isHeld = true

    for (const one of replaces ? elsewhere.filter(({ isPending }) => isPending) : []) {
      const part = grant.parts.get(one.shard)!
      const stop = this.#stopped.get(part) ?? { sinceMs: grant.sinceMs, count: 0 }
      if (grant.sinceMs - stop.sinceMs > OVERLAP_MS) return 'yield'
      if (stop.count++ === 0) part.gate.beginReplacement()
      this.#stopped.set(part, stop)
      grant.moving.push({ part, messageId: one.holder! })
    }
    return 'locked'
  }

  #unlock(name: string): void {
    const grant = this.#grants.get(name)
    if (grant === undefined) return
    this.#grants.delete(name)
    for (const lock of grant.locks) {
      const locks = this.#locks.get(lock.key)!
      locks.delete(lock)
      if (locks.size === 0) this.#locks.delete(lock.key)
    }
    for (const { part } of grant.moving) {
      if (--this.#stopped.get(part)!.count > 0) continue
      this.#stopped.delete(part)
      if (!part.isExiting) part.gate.endReplacement()
    }
  }

  /** @throws unless this node is sure that it leads the shard. */
  #partIn(shard: number, target: Target): TopicPart | undefined {
    const led = this.#context.shards.led.get(shard)
    if (led === undefined) throw new Error('its leader is changing')
    return led.currentPart(target)
  }

  async #remove(shard: number, { target, id, holder, cancellation }: RemoveRequest): Promise<void> {
    const part = this.#partIn(shard, target)
    if (part === undefined) return
    if (holdsId(part, idIn(part, Buffer.from(id, 'latin1')), holder)) {
      const message = Buffer.from(cancellation, 'base64')
      part.intake.publishWithHeaders(message, 0, message.length, 0, true)
    }
    // An earlier attempt may have appended it.
    await whenAllStored(part)
  }
}

function conflicts(a: Lock, b: Lock): boolean {
  return a.request !== b.request && (a.shard !== b.shard || a.isExclusive || b.isExclusive)
}

/** The sender may have the id `7` as a string, as a schedule does. */
function idIn(part: TopicPart, id: Buffer): Buffer {
  return asFoundBy(part.settings.forTopic().dedupeBy, id)
}

function whenAllStored({ intake, log }: TopicPart): Promise<void> {
  return whenStored(intake, log.ackedSequence, log.endSequence)
}
