// All machines lose power while clients use a partitioned topic. NATS keeps what it has acknowledged; `../rollback/` covers the
// case that it does not, as when the one disk that is left had lagged.

import { randomCut } from '@tsq/broker/testing'
import type { ChannelName } from '@tsq/protocol'

import { findingsOf } from '../../../support/status.ts'
import { consume, consumeDeadLetters, FIRST_CHANNEL, Producer } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'

const PARTITIONS = 3
/** Counted from the return of the quorum. */
const RECOVERY_MS = 30_000
const DRAIN_MS = 180_000
/** Longer than `--quorum-timeout`, for which a starting node holds requests. */
const ALONE_MS = 20_000
/** From just before the first node's requests time out until well after that. */
const LATE_MS = [14_000, 35_000] as const

/** What becomes of the machines that return after the first. */
export const OUTAGES = {
  'all return': ['own disk', 'own disk'],
  'two return': ['own disk'],
  'two return, one late': ['own disk'],
  'one disk is left': ['empty disk', 'empty disk'],
} as const
export type Outage = keyof typeof OUTAGES

/** Returns the violations. */
export async function runOutage(seed: number, outage: Outage): Promise<string[]> {
  const cluster = await SimulatedCluster.start(seed, 3, seed % 2)
  const { timeline, random, history, nats } = cluster
  const { violations } = history
  const dedupe = { dedupe_by: 'json:/id', dedupe_for: '1h', dedupe_count: 1_000 }
  const values = { partitions: PARTITIONS, order_by: 'json:/key', ...dedupe }
  await cluster.change({ kind: 'set', values })
  const attempts = { max_attempts: 12 }
  await cluster.change({ kind: 'set', channel: FIRST_CHANNEL as ChannelName, values: attempts })
  consume(cluster, FIRST_CHANNEL)
  consumeDeadLetters(cluster)
  const producers = ['a', 'b'].map((name) => new Producer(cluster, name, true))
  await timeline.pass(random.between(3_000, 9_000))

  for (const node of cluster.nodes) node.kill()
  const disks = cluster.nodes.map(({ files }) => files.afterPowerCut(randomCut(random)))
  nats.noQuorumUntilMs = timeline.now + ALONE_MS
  nats.nodes.lacksThirdServer = nats.shards.lacksThirdServer = OUTAGES[outage].length === 1
  cluster.add(1, disks[0])
  await timeline.pass(ALONE_MS)
  // Findings are made at time 0, so this is the node's uptime.
  const findings = findingsOf(cluster.listening, (stats) => ({
    ...stats,
    start_time: -ALONE_MS / 1_000,
  }))
  if (!findings.some(({ code }) => code === 'NO_QUORUM'))
    violations.push('status: the lost quorum is not named')
  if (outage === 'two return, one late') await timeline.pass(random.between(...LATE_MS))
  for (const [i, disk] of OUTAGES[outage].entries()) {
    const files = disk === 'own disk' ? disks[i + 1] : undefined
    timeline.after(random.below(2_000), () => cluster.add(i + 2, files))
  }

  const isServed = (): boolean =>
    cluster.listening
      .flatMap(({ replication }) => [...(replication.coordinator?.shards.led.values() ?? [])])
      .filter(({ mayDeliver }) => mayDeliver).length === PARTITIONS
  if (!(await timeline.until(isServed, RECOVERY_MS))) violations.push('late: a shard has no leader')
  const haveRejoined = (): boolean =>
    cluster.listening.filter(({ replication }) => replication.state === 'open').length ===
    1 + OUTAGES[outage].length
  if (!(await timeline.until(haveRejoined, RECOVERY_MS))) violations.push('late: a node is closed')
  await timeline.pass(3_000)
  for (const producer of producers) producer.isSending = false
  const missing = () => history.missing(FIRST_CHANNEL)
  const isOver = () => producers.every(({ isDone }) => isDone) && missing().length === 0
  if (!(await timeline.until(isOver, DRAIN_MS)))
    violations.push(`lost: ${missing().slice(0, 5).join(', ') || 'a publish'}`)
  return violations
}
