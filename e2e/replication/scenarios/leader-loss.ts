import { setTimeout as sleep } from 'node:timers/promises'

import type { NatsServer } from '@tsq/testing'

import { connectToNats } from '../cluster.ts'
import { RecordOrder } from '../record-order.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'
import { underLoad } from '../loaded-cluster.ts'

const TIMEOUT_MS = 60_000
const RESUMED_MS = 10_000

/** A fault of the NATS server that leads a replica stream, and its repair. */
const FAULTS: readonly {
  readonly name: string
  readonly begin: (server: NatsServer) => Promise<void> | void
  readonly end: (server: NatsServer) => void
}[] = [
  { name: 'killed', begin: (server) => server.kill(), end: (server) => server.start() },
  { name: 'stopped', begin: (server) => server.stop(), end: (server) => server.start() },
  { name: 'paused', begin: (server) => server.pause(), end: (server) => server.resume() },
]

async function run(options: ScenarioOptions): Promise<Result> {
  const { rounds, random } = options
  return underLoad(options, async (load) => {
    const { nats, nodes } = load.cluster
    await using link = await connectToNats(load.cluster)
    const orders = await Promise.all(
      nodes.map(
        async (node) =>
          new RecordOrder(link.replicaStreams, (await node.replication())?.home ?? ''),
      ),
    )
    let slowestMs = 0
    let late = 0
    for (let round = 1; round <= rounds; round++) {
      await sleep(random.between(500, 2_000))
      const index = random.below(nodes.length)
      const server = await nats.leaderOf(`TSQ_${orders[index]!.home}`)
      if (server === undefined) throw new Error(`the stream of node ${index + 1} has no leader`)
      const { name, begin, end } = FAULTS[round % FAULTS.length]!
      const resumed = load.acknowledges(index, TIMEOUT_MS)
      await Promise.all([begin(server), resumed])
      const resumedMs = await resumed
      slowestMs = Math.max(slowestMs, resumedMs)
      if (resumedMs > RESUMED_MS + options.graceMs) late++
      await sleep(random.between(0, 2_000))
      end(server)
      await nats.healthy()
      for (const order of orders) order.check()
      const text = `leader of node ${index + 1} ${name}, publishes resume after ${resumedMs} ms`
      await load.endRound(round, text)
    }
    const numbers = await load.finish()
    await Promise.all(orders.map((order) => order.stop()))
    for (const order of orders) order.check()
    const records = orders.reduce((sum, { count }) => sum + count, 0)
    return { rounds, ...numbers, records, slowest_resume_ms: slowestMs, late }
  })
}

export const leaderLoss: Scenario = {
  about: "a stream's NATS leader is killed, stopped or paused: no record is lost or duplicated",
  rounds: 60,
  run,
}
