import { setTimeout as sleep } from 'node:timers/promises'

import { Backlog } from '../backlog.ts'
import { onCluster } from '../cluster.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'

const MB = 1_000_000
const BODY_BYTES = 10_000
const MB_PER_SECOND = 2
/** Dead records may take as much space as live ones, and at least this much. */
const GARBAGE_MB = 67
/** Compaction copies live records forward in steps of this size, then purges the originals. */
const COPIED_MB = 21
/** Slack for records written before a compaction starts, too recently synced to purge, or written while it runs. */
const ROUND_S = 35
/** The unread backlog per megabyte published to the other topic. */
const UNREAD = 0.05
const CHANNEL = 'readers'
const POLL_MS = 500
const TIMEOUT_MS = 120_000

/** One channel is stalled while another topic on its node has heavy traffic. */
async function run({ megabytes, adoptAfterS, note }: ScenarioOptions): Promise<Result> {
  return onCluster(adoptAfterS, async (cluster) => {
    const [node] = cluster.nodes
    const unread = new Backlog('unread', (UNREAD * megabytes * MB) / BODY_BYTES, BODY_BYTES)
    const read = new Backlog('read', (megabytes * MB) / BODY_BYTES, BODY_BYTES)
    for (const { topic } of [unread, read]) await cluster.createTopic(topic, [CHANNEL])
    await unread.publish(node!.tcpAddress)
    note(`${UNREAD * megabytes} MB unread`)
    let peakBytes = 0
    const over = new AbortController()
    const watching = (async (): Promise<void> => {
      while (!over.signal.aborted) {
        peakBytes = Math.max(peakBytes, (await node!.replication())?.bytes ?? 0)
        await sleep(POLL_MS)
      }
    })()
    await Promise.all([
      read.publish(node!.tcpAddress, { bytesPerSecond: MB_PER_SECOND * MB }),
      read.consume(CHANNEL, cluster.addresses, (megabytes / MB_PER_SECOND) * 1_000 + TIMEOUT_MS),
    ])
    over.abort()
    await watching
    const peakMegabytes = Math.ceil(peakBytes / MB)
    note(`${megabytes} MB published and consumed; the stream peaked at ${peakMegabytes} MB`)
    await node!.lose()
    await unread.consume(CHANNEL, cluster.addresses.slice(1), TIMEOUT_MS)
    const limit = Math.ceil(UNREAD * megabytes + GARBAGE_MB + COPIED_MB + ROUND_S * MB_PER_SECOND)
    if (peakMegabytes > limit)
      throw new Error(`the stream peaked at ${peakMegabytes} MB > ${limit}`)
    return { megabytes, peak_megabytes: peakMegabytes, missing: 0 }
  })
}

export const stalledChannel: Scenario = {
  about:
    'one channel is stalled while others have traffic: the stream stays small and keeps the backlog',
  rounds: 1,
  megabytes: 1_000,
  run,
}
