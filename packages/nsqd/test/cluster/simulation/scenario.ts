// One random scenario: clients use a partitioned topic during a few faults and operator actions.

import type { ChannelName } from '@tsq/protocol'

import { ACTIONS } from './actions/index.ts'
import { consume, consumeDeadLetters, FIRST_CHANNEL, Producer } from './clients.ts'
import { SimulatedCluster } from './cluster.ts'
import { keptCopies } from './rollback/tools.ts'
import { addIdleTopics, slowOpenings } from './slow-openings.ts'
import { StatusJudge } from './status-judge.ts'

const ACTION_COUNT = 3
/** Clusters in which every node keeps standbys, some do, and none does. */
const STANDBY_CHANCES = [1, 1, 0.6, 0]
const RECOVERY_MS = 180_000

export interface Outcome {
  readonly violations: readonly string[]
  readonly acked: number
  readonly judged: StatusJudge['judged']
}

/**
 * @param actions the names of those to choose from.
 * @param opensSlowly whether the shards have other topics too, so that a takeover takes seconds.
 */
export async function runScenario(
  seed: number,
  actions = Object.keys(ACTIONS),
  opensSlowly = false,
): Promise<Outcome> {
  const cluster = await SimulatedCluster.start(
    seed,
    3,
    STANDBY_CHANCES[seed % STANDBY_CHANCES.length],
  )
  const { random, timeline, history, nats } = cluster
  // A node behind a firewall sends and receives all batches through NATS.
  for (const { network } of cluster.nodes) if (random.chance(0.2)) network.cutUntilMs = Infinity
  // Without deduplication the streams keep no history, so they are purged.
  const dedupes = random.chance(0.75)
  const values = {
    partitions: random.between(1, 3),
    order_by: 'json:/key',
    ...(dedupes ? { dedupe_by: 'json:/id', dedupe_for: '1h', dedupe_count: 1_000 } : {}),
  }
  await cluster.change({ kind: 'set', values })
  // High enough that failovers alone do not exhaust it.
  const attempts = { max_attempts: 12 }
  await cluster.change({ kind: 'set', channel: FIRST_CHANNEL as ChannelName, values: attempts })
  if (opensSlowly) {
    await addIdleTopics(cluster, 3)
    slowOpenings(cluster, 150)
  }
  consume(cluster, FIRST_CHANNEL)
  consumeDeadLetters(cluster)
  const producers = [new Producer(cluster, 'a', dedupes), new Producer(cluster, 'b', false)]
  const judge = new StatusJudge(cluster)
  nats.trouble = random.pick([0, 0.002, 0.02])

  let wasDiskFull = false
  const late = random.below(ACTION_COUNT)
  for (let i = 0; i < ACTION_COUNT; i++) {
    await timeline.pass(random.pick([500, 3_000, 9_000]))
    const running = cluster.listening.filter(({ isStopping }) => !isStopping)
    const leaders = running.filter(({ replication }) => replication.coordinator?.shards.led.size)
    if (running.length === 0) continue
    const name = random.pick(actions)
    const node = random.pick(leaders.length > 0 && random.chance(0.7) ? leaders : running)
    const ms = random.pick([1_000, 3_000, 5_500, 9_000, 18_000])
    if (process.env['TSQ_TRACE']) console.log(Math.round(timeline.now), name, node.name, ms)
    wasDiskFull ||= name === 'fillDisk' || name === 'fillAllDisks'
    ACTIONS[name]!(cluster, node, ms)
    if (i !== late) continue
    consume(cluster, 'audit', () => producers.push(new Producer(cluster, 'c', dedupes)))
  }

  await timeline.pass(random.pick([2_000, 11_000]))
  nats.trouble = 0
  const missing = () => history.missing(FIRST_CHANNEL)
  const isQuiet = () => {
    for (const producer of producers) producer.isSending = false
    return producers.every(({ isDone }) => isDone)
  }
  const isOver = () => history.violations.length > 0 || (isQuiet() && missing().length === 0)
  if (
    !(await timeline.until(isOver, RECOVERY_MS + Math.max(0, cluster.idleUntilMs - timeline.now)))
  ) {
    const stuck = isQuiet()
      ? `lost: ${missing().slice(0, 5).join(', ')}`
      : 'publishes do not resume'
    history.violations.push(stuck)
  }
  for (const check of cluster.finalChecks) if (history.violations.length === 0) await check()
  if (history.violations.length === 0) await judge.checkHealed()
  // The judge finds stranded copies. An unverified one is right only if there was no room for its position.
  if (!wasDiskFull) history.violations.push(...keptCopies(cluster).map((one) => `kept: ${one}`))
  const acked = history.messages.filter(({ ackedAt }) => ackedAt < Infinity).length
  return { violations: history.violations, acked, judged: judge.judged }
}
