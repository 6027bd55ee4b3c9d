import { timeUntil } from '../../cluster/time-until.ts'
import { Backlog } from '../backlog.ts'
import { connectToNats, onCluster } from '../cluster.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'

const MB = 1_000_000
const BODY_BYTES = 10_000
const CHANNEL = 'readers'
const RESYNC_MS = 30_000
const TIMEOUT_MS = 120_000

/** A replica stream is deleted, or records are removed from it. Then its node dies. */
async function run({
  rounds,
  megabytes,
  adoptAfterS,
  graceMs,
  random,
  note,
}: ScenarioOptions): Promise<Result> {
  return onCluster(adoptAfterS, async (cluster) => {
    await using link = await connectToNats(cluster)
    const [node] = cluster.nodes
    const unread = new Backlog('unread', (megabytes * MB) / BODY_BYTES, BODY_BYTES)
    await cluster.createTopic(unread.topic, [CHANNEL])
    await unread.publish(node!.tcpAddress)
    let slowestMs = 0
    let late = 0
    for (let round = 1; round <= rounds; round++) {
      const streamName = (await node!.replication())?.home ?? ''
      const isDeleted = round % 2 === 1
      if (isDeleted) await link.replicaStreams.delete(streamName)
      else {
        const view = (await link.replicaStreams.list()).find((one) => one.streamName === streamName)
        await link.replicaStreams.purge(streamName, random.between(view!.first + 1, view!.last))
      }
      const resyncMs = await timeUntil('everything is replicated again', TIMEOUT_MS, async () => {
        const now = await node!.replication()
        return now?.state === 'open' && now.home !== streamName && now.without_copy_bytes === 0
      })
      slowestMs = Math.max(slowestMs, resyncMs)
      if (resyncMs > RESYNC_MS + graceMs) late++
      note(
        `round ${round}: stream ${isDeleted ? 'deleted' : 'purged'}, resynced after ${resyncMs} ms`,
      )
    }
    await node!.lose()
    await unread.consume(CHANNEL, cluster.addresses.slice(1), TIMEOUT_MS)
    return { rounds, megabytes, missing: 0, slowest_resync_ms: slowestMs, late }
  })
}

export const streamLoss: Scenario = {
  about: 'a replica stream is deleted or purged externally: its node replicates everything again',
  rounds: 5,
  megabytes: 100,
  run,
}
