import { Backlog } from '../backlog.ts'
import { onCluster } from '../cluster.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'

const MIB = 1024 * 1024
const TOGETHER = 5
/** The overhead of an MPUB: its message count, and the size of each message. */
const OVERHEAD_BYTES = 4
const CHANNEL = 'readers'
const TIMEOUT_MS = 300_000

/** Messages of the maximum size, alone and in batches, survive a failover intact. */
async function run({ megabytes, adoptAfterS, note }: ScenarioOptions): Promise<Result> {
  return onCluster(adoptAfterS, async (cluster) => {
    const [node] = cluster.nodes
    const half = Math.ceil(megabytes / 2)
    const alone = new Backlog('alone', half, MIB)
    const together = new Backlog('together', half, MIB - 2 * OVERHEAD_BYTES)
    for (const { topic } of [alone, together]) await cluster.createTopic(topic, [CHANNEL])
    await alone.publish(node!.tcpAddress)
    await together.publish(node!.tcpAddress, { together: TOGETHER })
    note(`${2 * half} messages published`)
    await node!.lose()
    const others = cluster.addresses.slice(1)
    await alone.consume(CHANNEL, others, TIMEOUT_MS)
    await together.consume(CHANNEL, others, TIMEOUT_MS)
    return { messages: 2 * half, missing: 0 }
  })
}

export const largeMessages: Scenario = {
  about: 'messages of 1 MiB, alone and five per MPUB, survive an adoption intact',
  rounds: 1,
  megabytes: 1_000,
  run,
}
