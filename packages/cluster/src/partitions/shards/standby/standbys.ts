import { POLL_MS, PROBATION } from '../../../detection/times.ts'
import * as json from '../../../json-codec.ts'
import { FOLLOW, type Follow } from '../../peers/messages.ts'
import type { Peers } from '../../peers/peers.ts'
import type { Status } from '../../peers/status.ts'
import type { Requests } from '../../peers/requests.ts'
import type { Choice, RoleContext } from '../roles.ts'
import { ROOM_FACTOR } from '../moves.ts'
import { standbyOf, steadiest } from '../placement.ts'
import type { ShardLeader } from '../shard-leader.ts'

const NO_CANDIDATE = 'no other node with --replicate-standby can take on shards'

/** What a leader knows of the standby of its shard. */
export interface StandbyState {
  /** Undefined while no node follows the shard. */
  readonly address: string | undefined
  /** Whether the standby has read the backlog. */
  readonly hasCaughtUp: boolean
  /** For how long no node has had a current copy. */
  readonly lagMs: number
  /** Why no node follows the shard, if that is known. */
  readonly problem: string | undefined
}

const load = ({ shards, standbys = [] }: Status): number => shards.length + standbys.length

/**
 * The leader's side of standbys. Chooses a standby for each shard that this node leads, and tells
 * the standby how far to read.
 */
export class Standbys {
  readonly #context: RoleContext
  readonly #peers: Peers
  readonly #requests: Requests

  constructor(context: RoleContext, peers: Peers, requests: Requests) {
    this.#context = context
    this.#peers = peers
    this.#requests = requests
  }

  /** Runs once a second. */
  poll(): void {
    const { table } = this.#context
    for (const state of table.all) if (state.leader?.isOpen !== true) state.choice = undefined
    const nodes = this.#peers.others.filter((node) => node.isAvailable && node.standbys)
    for (const led of table.led.values()) {
      if (!led.isOpen) continue
      const choice = (table.of(led.shard).choice ??= this.#newChoice())
      const node = this.#choose(led.shard, choice, nodes)
      choice.id = node?.id
      if (node === undefined) continue
      const copy = node.standbys!.find(({ shard }) => shard === led.shard)
      if (copy?.hasCaughtUp === true) choice.currentMs = this.#peers.heardMs(node.id) - copy.lagMs
      void this.#ask(led, choice, node)
    }
  }

  /**
   * Undefined if the shard is not meant to have a standby, because no node has
   * `--replicate-standby`.
   */
  stateOf(led: ShardLeader): StandbyState | undefined {
    const { clock, isStandby } = this.#context
    const { others } = this.#peers
    const { choice } = this.#context.table.of(led.shard)
    if (choice === undefined || !(isStandby || others.some(({ standbys }) => standbys))) {
      return undefined
    }
    const node = others.find(({ id }) => id === choice.id)
    const copy = node?.standbys?.find(({ shard }) => shard === led.shard)
    const refusals = Array.from(choice.refusals.values(), ({ text }) => text).join('; ')
    return {
      address: copy && node?.address,
      hasCaughtUp: copy?.hasCaughtUp === true,
      lagMs: clock.now() - choice.currentMs,
      problem: copy ? undefined : refusals || (node ? undefined : NO_CANDIDATE),
    }
  }

  #newChoice(): Choice {
    return { id: undefined, currentMs: this.#context.clock.now(), refusals: new Map() }
  }

  /**
   * Chooses the shard's standby. A steady node that already has a copy is kept. New standbys are
   * spread, so that this node's shards do not all go to one node when this node fails.
   */
  #choose(shard: number, { id, refusals }: Choice, nodes: readonly Status[]): Status | undefined {
    const now = this.#context.clock.now()
    for (const [other, { atMs }] of refusals)
      if (now - atMs >= PROBATION.firstMs) refusals.delete(other)
    const choices = this.#context.table.all.flatMap(({ choice }) => choice ?? [])
    const chosen = (node: Status): number => choices.filter((one) => one.id === node.id).length
    const willing = nodes.filter((node) => !refusals.has(node.id))
    const ranked = steadiest(willing, this.#peers.all).toSorted(
      (a, b) => +(b.id === id) - +(a.id === id) || chosen(a) - chosen(b) || load(a) - load(b),
    )
    return standbyOf(shard, ranked) ?? ranked[0]
  }

  async #ask(led: ShardLeader, choice: Choice, { id, address }: Status): Promise<void> {
    const { clock, logger } = this.#context
    const follow: Follow = {
      key: led.localCopy.key,
      term: led.term,
      writer: led.writer,
      end: led.lastRecord + 1,
      purged: led.purgedRecord,
      neededBytes: ROOM_FACTOR * led.streamBytes,
    }
    // A lost request needs no handling. The next poll sends another, and a node that is gone stops
    // announcing itself.
    const refusal = await this.#requests
      .send(id, 'follow', led.shard, json.toBytes(FOLLOW, follow), POLL_MS)
      .then(String, () => '')
    if (refusal === '') return
    choice.refusals.set(id, { atMs: clock.now(), text: `${address}: ${refusal}` })
    logger.warn(`${address} cannot be the standby of shard ${led.shard}: ${refusal}`)
  }
}
