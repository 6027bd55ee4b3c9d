import * as json from '../../replication/json-codec.ts'
import { FOLLOW, type Follow } from '../peers/messages.ts'
import type { Peers, Status } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import type { ShardContext } from './context.ts'
import { ROOM_FACTOR } from './moves.ts'
import { standbyOf } from './placement.ts'
import type { ShardLeader } from './shard-leader.ts'

const REQUEST_MS = 1_000
/** A node that has refused a shard is not asked again for this long. */
const REFUSED_MS = 60_000

interface Choice {
  id: string | undefined
  /** By node, when it last refused. */
  readonly refusedMs: Map<string, number>
}

const load = ({ shards, standbys = [] }: Status): number => shards.length + standbys.length

/** The leader's side: chooses a standby for each of its shards, and tells it how far to read. */
export class Standbys {
  readonly #context: ShardContext
  readonly #peers: Peers
  readonly #requests: Requests
  readonly #choices = new Map<ShardLeader, Choice>()

  constructor(context: ShardContext, peers: Peers, requests: Requests) {
    this.#context = context
    this.#peers = peers
    this.#requests = requests
  }

  /** Runs once a second. */
  poll(leaders: Iterable<ShardLeader>): void {
    for (const led of this.#choices.keys()) if (!led.takesPublishes) this.#choices.delete(led)
    const nodes = this.#peers.others.filter((node) => node.isAvailable && node.standbys)
    for (const led of leaders) {
      if (!led.takesPublishes) continue
      const choice = this.#choices.get(led) ?? { id: undefined, refusedMs: new Map() }
      this.#choices.set(led, choice)
      const node = this.#choose(led.shard, choice, nodes)
      choice.id = node?.id
      if (node !== undefined) void this.#ask(led, choice, node)
    }
  }

  /** Keeps to a node that has a copy. New ones are spread, so that this node's shards do not all fall to one other. */
  #choose(shard: number, { id, refusedMs }: Choice, nodes: readonly Status[]): Status | undefined {
    const now = this.#context.clock.now()
    for (const [other, atMs] of refusedMs) if (now - atMs >= REFUSED_MS) refusedMs.delete(other)
    const choices = [...this.#choices.values()]
    const chosen = (node: Status): number => choices.filter((one) => one.id === node.id).length
    const ranked = nodes
      .filter((node) => !refusedMs.has(node.id))
      .toSorted(
        (a, b) => +(b.id === id) - +(a.id === id) || chosen(a) - chosen(b) || load(a) - load(b),
      )
    return standbyOf(shard, ranked) ?? ranked[0]
  }

  async #ask(led: ShardLeader, choice: Choice, { id, address }: Status): Promise<void> {
    const { clock, logger } = this.#context
    const follow: Follow = {
      key: led.localCopy.key,
      term: led.term,
      end: led.lastRecord + 1,
      purged: led.purgedRecord,
      neededBytes: ROOM_FACTOR * led.streamBytes,
    }
    // A lost request needs no handling: the next one follows, and a node that is gone stops announcing itself.
    const refusal = await this.#requests
      .send(id, 'follow', led.shard, json.toBytes(FOLLOW, follow), REQUEST_MS)
      .then(String, () => '')
    if (refusal === '') return
    choice.refusedMs.set(id, clock.now())
    logger.warn(`${address} cannot be the standby of shard ${led.shard}: ${refusal}`)
  }
}
