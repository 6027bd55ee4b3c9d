import { setTimeout as sleep } from 'node:timers/promises'

import type { Random } from '@tsq/testing'

import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'
import { underLoad, type LoadedCluster } from '../loaded-cluster.ts'

/** Another node must deliver a dead node's first message within this time after the failover timeout. */
const TAKEOVER_S = 5
/** How long a test waits, so that it can report by how much the limit was missed. */
const TIMEOUT_MS = 60_000

/** nsqd is killed under load, its folder is deleted, and it comes back empty. */
async function run(options: ScenarioOptions): Promise<Result> {
  const { rounds, random, adoptAfterS, graceMs } = options
  return underLoad(options, async (load) => {
    const ids = new Ids(load)
    let slowestMs = 0
    let late = 0
    for (let round = 1; round <= rounds; round++) {
      const victim = random.below(load.cluster.nodes.length)
      const adoptedMs = await lose(load, victim, random)
      slowestMs = Math.max(slowestMs, adoptedMs)
      if (adoptedMs > (adoptAfterS + TAKEOVER_S) * 1_000 + graceMs) late++
      await load.endRound(round, `node ${victim + 1} taken over after ${adoptedMs} ms`)
      ids.check()
    }
    const numbers = await load.finish()
    ids.check()
    return { rounds, ...numbers, slowest_takeover_ms: slowestMs, late }
  })
}

/** Returns how long it takes until another node delivers what this one had. */
async function lose(load: LoadedCluster, victim: number, random: Random): Promise<number> {
  const node = load.cluster.nodes[victim]!
  // The second channel builds up a backlog, which then exists only in the replica.
  load.consuming.hold()
  const { count } = load.checker
  await sleep(random.between(2_000, 5_000))
  await node.lose()
  load.consuming.release()
  const back = sleep(random.between(0, 10_000)).then(() => node.restart())
  const [adoptedMs] = await Promise.all([
    load.untilTakeoverDelivers(victim, count, TIMEOUT_MS),
    back,
  ])
  return adoptedMs
}

const MAX_IDS = 500_000

/** Checks that no two recent messages in the cluster have the same id. */
class Ids {
  #numbers = new Map<string, number>()
  #older: ReadonlyMap<string, number> = new Map()
  #collision: string | undefined

  constructor(load: LoadedCluster) {
    load.on('delivered', ({ id, number }) => {
      const known = this.#numbers.get(id) ?? this.#older.get(id)
      if (known !== undefined && known !== number) {
        this.#collision ??= `messages ${known} and ${number} have the same id: ${id}`
      }
      this.#numbers.set(id, number)
      if (this.#numbers.size < MAX_IDS) return
      this.#older = this.#numbers
      this.#numbers = new Map()
    })
  }

  /** @throws if an id was reused. */
  check(): void {
    if (this.#collision !== undefined) throw new Error(this.#collision)
  }
}

export const nodeLoss: Scenario = {
  about: 'nsqd is killed and loses its disk: no message is lost, and no id is reused',
  rounds: 50,
  run,
}
