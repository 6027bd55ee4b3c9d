import { timeUntil } from '../../cluster/time-until.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'
import { underLoad, type LoadedCluster } from '../loaded-cluster.ts'

const TIMEOUT_MS = 60_000

/** All nsqds are restarted in turn, then all NATS servers. */
async function run(options: ScenarioOptions): Promise<Result> {
  const { rounds } = options
  return underLoad(options, async (load) => {
    const streamNames = await streamNamesOf(load)
    for (let round = 1; round <= rounds; round++) {
      await restartAll(load)
      // If a stream had been adopted, its node would have a new one.
      const now = await streamNamesOf(load)
      if (now.join() !== streamNames.join())
        throw new Error(`streams changed from ${streamNames.join()} to ${now.join()}`)
      await load.endRound(round, 'all restarted')
    }
    return { rounds, ...(await load.finish()) }
  })
}

async function restartAll(load: LoadedCluster): Promise<void> {
  const { nats, nodes } = load.cluster
  for (const [index, node] of nodes.entries()) {
    await node.end('SIGTERM')
    await node.restart()
    await load.acknowledges(index, TIMEOUT_MS)
    await load.connected()
  }
  for (const server of nats.servers) {
    await server.stop()
    server.start()
    await nats.healthy()
  }
}

function streamNamesOf(load: LoadedCluster): Promise<string[]> {
  return Promise.all(
    load.cluster.nodes.map(async (node) => {
      let streamName: string | null | undefined
      await timeUntil(`${node.name} has a stream`, TIMEOUT_MS, async () => {
        const now = await node.replication()
        if (now !== undefined && now.adopted.length > 0) {
          throw new Error(`${node.name} has adopted ${now.adopted[0]!.home}`)
        }
        streamName = now?.home
        return now?.state === 'open'
      })
      return streamName!
    }),
  )
}

export const rollingRestart: Scenario = {
  about: 'every nsqd and then every NATS server is restarted in turn: no stream is adopted',
  rounds: 5,
  run,
}
