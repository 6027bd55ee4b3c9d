// A partitioned, ordered topic with `rate_scope=cluster` and `hold_until`, while nodes stop and die.

import { START_WALL_MS } from '@tsq/testing/simulation'

import { ACTIONS } from '../actions/index.ts'
import { type ClientContext, consume, FIRST_CHANNEL, Producer } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'

/** Deliveries per second. The producers together are faster. */
const RATE = 5
const BURST = 1 + RATE / 10
/** How long after its grant a permit may be used. */
const PERMIT_LIFE_MS = 1_000
/** The time for a change to reach all nodes, and for fetched messages to reach their consumers. */
const SPREAD_MS = 1_000
const MAX_CLOCK_SKEW_MS = 200
const FAULTS = ['kill', 'replace', 'stop', 'elect', 'stall', 'isolate']
const FAULT_COUNT = 2
const RECOVERY_MS = 300_000

export async function runRates(seed: number): Promise<{ violations: string[]; acked: number }> {
  const cluster = await SimulatedCluster.start(seed, 3, 0.6)
  const { random, timeline, history } = cluster
  const values = {
    partitions: random.pick([1, 3, 6]),
    order_by: 'json:/key',
    dedupe_by: 'json:/id',
    dedupe_for: '1h',
    dedupe_count: 1_000,
    priorities: random.pick(['yes', 'no']),
    rate: RATE,
    rate_scope: 'cluster',
  }
  await cluster.change({ kind: 'set', values })
  const times: number[] = []
  consume(recordingDeliveries(cluster, times), 'audit')
  const producers = ['a', 'b', 'c'].map((name) => new Producer(cluster, name, true))
  await timeline.pass(5_000)

  const holdStartMs = timeline.now
  const holdEndMs = Math.ceil(holdStartMs) + random.pick([2_000, 15_000])
  const until = new Date(START_WALL_MS + holdEndMs).toISOString()
  await cluster.change({ kind: 'set', values: { hold_until: until } })
  for (let i = 0; i < FAULT_COUNT; i++) {
    await timeline.pass(random.pick([SPREAD_MS, 9_000]))
    const node = random.pick(cluster.listening.filter(({ isStopping }) => !isStopping))
    ACTIONS[random.pick(FAULTS)]!(cluster, node, random.pick([1_000, 5_500, 18_000]))
  }

  for (const producer of producers) producer.isSending = false
  const missing = (): string[] => history.missing(FIRST_CHANNEL)
  const isOver = (): boolean => producers.every(({ isDone }) => isDone) && missing().length === 0
  const { violations } = history
  if (!(await timeline.until(isOver, RECOVERY_MS)))
    violations.push(`not delivered: ${missing().slice(0, 5).join(', ')}`)
  const early = times.find(
    (ms) => ms > holdStartMs + SPREAD_MS && ms < holdEndMs - MAX_CLOCK_SKEW_MS,
  )
  if (early !== undefined) violations.push(`a delivery ${holdEndMs - early} ms before hold_until`)
  violations.push(...excessIn(times))
  return { violations, acked: history.messages.filter(({ ackedAt }) => ackedAt < Infinity).length }
}

/** A context for consumers that adds the time of each delivery to `times`. */
function recordingDeliveries(cluster: SimulatedCluster, times: number[]): ClientContext {
  const { timeline, random, history } = cluster
  return {
    timeline,
    random,
    history,
    get listening() {
      return cluster.listening
    },
    checkDelivery(node, id) {
      times.push(timeline.now)
      return cluster.checkDelivery(node, id)
    },
  }
}

/** Describes the first period with more deliveries than the rate allows, if there is one. */
function excessIn(times: readonly number[]): string[] {
  // After each fault another node may keep the rate, and it starts with a burst of its own.
  const bursts = BURST * (1 + FAULT_COUNT)
  for (let first = 0; first < times.length; first++) {
    for (let last = first; last < times.length; last++) {
      const [count, ms] = [last - first + 1, times[last]! - times[first]!]
      if (count > bursts + (RATE * (ms + PERMIT_LIFE_MS)) / 1_000)
        return [`${count} deliveries in ${Math.round(ms)} ms, from ${Math.round(times[first]!)}`]
    }
  }
  return []
}
