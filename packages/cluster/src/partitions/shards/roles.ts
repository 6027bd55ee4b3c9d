import assert from 'node:assert/strict'

import { Trust } from '../../detection/trust.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import type { LastOwner } from '../../replication/term/owners.ts'
import type { Follow } from '../peers/messages.ts'
import type { Leader } from '../peers/peers.ts'
import type { ShardContext } from './context.ts'
import type { StreamWatch } from './failover/stream-watch.ts'
import type { LocalCopy } from './local-copy.ts'
import type { ShardLeader } from './shard-leader.ts'
import type { StreamInstance } from './stream-instances.ts'

/** The context of the classes that decide on this node's role for each shard. */
export interface RoleContext extends ShardContext {
  readonly table: ShardTable
}

/**
 * - `observer`: only watches the stream.
 * - `successor`: reads ahead for a handover, or for its claim.
 * - `standby`: follows the leader.
 * - `candidate`: its claim is under way.
 * - `leader`: owns the stream, in the states of `StreamTerm`.
 */
export type Role = 'observer' | 'successor' | 'standby' | 'candidate' | 'leader'

const TRANSITIONS: Readonly<Record<Role, readonly Role[]>> = {
  observer: ['successor', 'standby', 'candidate'],
  successor: ['observer', 'candidate'],
  standby: ['observer', 'candidate'],
  candidate: ['leader', 'observer', 'successor', 'standby'],
  // A leader can become a successor, because it may be asked to read ahead before it notices that
  // it has been replaced.
  leader: ['observer', 'successor'],
}

export interface Copy {
  readonly localCopy: LocalCopy
  atMs: number
  /** Set for a standby: the leader's latest request. */
  follows: Follow | undefined
  /**
   * Set if the copy is being read for this node's claim: the random id of the term whose leader is
   * gone.
   */
  readonly succeeds?: string
  isFollowing?: boolean
  /** When the standby's last completed read began. */
  currentMs?: number
  hasCaughtUp?: boolean
  /** See `MAX_FAILING_REQUESTS`. */
  failingRequests: number
}

export interface Choice {
  id: string | undefined
  /**
   * When a standby last had everything that it was asked to read. Initially the start of the term.
   */
  currentMs: number
  /** Each node's last refusal to be the standby, by node id. */
  readonly refusals: Map<string, { readonly atMs: number; readonly text: string }>
}

/** The last owner of a stream, as read when the stream ended where `view` shows. */
export interface Former extends LastOwner {
  readonly view: StreamView
  isConnected: boolean
}

export interface Watched {
  readonly watch: StreamWatch
  former?: Former | undefined
  /** Set while the stream's last owner is being read. */
  examiningSinceMs?: number | undefined
  /**
   * The same stream as its NATS replicas show it. Set while neither the shard's leader nor the
   * stream's NATS leader responds.
   */
  replicas?: { readonly watch: StreamWatch; isReading?: boolean } | undefined
  /** Withdraws a claim that is based on the leader's silence, if the leader is heard again. */
  withdrawal?: AbortController | undefined
  /** The leader that was announced last. */
  leader?: Leader | undefined
  standby?: { readonly id: string; readonly atMs: number } | undefined
  lastProblem?: string | undefined
}

/** This node's relation to one shard. The methods throw on a transition that does not exist. */
export class ShardState {
  readonly shard: number
  /** Undefined while the shard neither exists nor is needed. */
  watched: Watched | undefined
  instance: StreamInstance | undefined
  /** Why this node could not restore the shard. */
  failure: string | undefined
  /** Why this node last gave up being the shard's standby. */
  resignation: string | undefined
  /**
   * This node's failures as the standby, by the id of the term. Attempts are spaced out, because
   * each reads the whole shard and may well fail in the same way.
   */
  readonly standbyTrust = new Trust()
  /** The standby that this node has chosen, while this node leads the shard. */
  choice: Choice | undefined
  /** The handover in progress. It outlasts the term, until the successor has been notified. */
  move: { readonly led: ShardLeader; readonly done: Promise<void> } | undefined
  readonly #led: Map<number, ShardLeader>
  #role: Role = 'observer'
  #copy: Copy | undefined

  constructor(shard: number, led: Map<number, ShardLeader>) {
    this.shard = shard
    this.#led = led
  }

  get role(): Role {
    return this.#role
  }

  get claimsOrLeads(): boolean {
    return this.#role === 'candidate' || this.#role === 'leader'
  }

  get leader(): ShardLeader | undefined {
    return this.#led.get(this.shard)
  }

  /**
   * What has been read of another node's term. A candidate keeps the copy, in case its claim fails.
   */
  get copy(): Copy | undefined {
    return this.#copy
  }

  beginCopy(copy: Copy): void {
    assert(this.#copy === undefined, `shard ${this.shard} has a copy already`)
    if (copy.follows !== undefined) this.#enter('standby', 'observer')
    else if (!this.claimsOrLeads) this.#enter('successor')
    this.#copy = copy
  }

  /** Removes and returns the copy, if there is one. The caller must close the copy. */
  takeCopy(): Copy | undefined {
    const copy = this.#copy
    if (copy !== undefined && !this.claimsOrLeads) this.#enter('observer')
    this.#copy = undefined
    return copy
  }

  beginClaim(): void {
    this.#enter('candidate')
  }

  failClaim(): void {
    this.#enter(this.#passiveRole, 'candidate')
  }

  beginTerm(leader: ShardLeader): void {
    assert(leader.shard === this.shard, `shard ${this.shard} got the leader of ${leader.shard}`)
    this.#enter('leader')
    this.#led.set(this.shard, leader)
  }

  endTerm(): void {
    this.#enter(this.#passiveRole, 'leader')
    this.#led.delete(this.shard)
    this.choice = undefined
  }

  get #passiveRole(): Role {
    if (this.#copy === undefined) return 'observer'
    return this.#copy.follows === undefined ? 'successor' : 'standby'
  }

  #enter(role: Role, from = this.#role): void {
    const isAllowed = from === this.#role && TRANSITIONS[from].includes(role)
    assert(isAllowed, `the ${this.#role} of shard ${this.shard} cannot become its ${role}`)
    this.#role = role
  }
}

/** One {@link ShardState} for each shard that this node has heard of. */
export class ShardTable {
  readonly #states = new Map<number, ShardState>()
  readonly #led = new Map<number, ShardLeader>()

  /** The shards that this node leads, oldest term first. */
  get led(): ReadonlyMap<number, ShardLeader> {
    return this.#led
  }

  get all(): ShardState[] {
    return [...this.#states.values()]
  }

  of(shard: number): ShardState {
    let state = this.#states.get(shard)
    if (state === undefined) this.#states.set(shard, (state = new ShardState(shard, this.#led)))
    return state
  }
}
