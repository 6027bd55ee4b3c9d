// One scenario: real consumers with leases run long jobs on nsqd's simulated cluster, through planned
// events and lost connections. Each job must run once, in its key's order and as its first attempt.

import { Consumer, Producer } from '@tsq/client'
import { CLUSTER_TOPIC, type SimulatedCluster } from '@tsq/nsqd/testing'

import type { EventLoop } from '../event-loop.ts'
import { History } from '../history.ts'
import type { Outcome } from '../scenario.ts'
import { ADDRESSES, CHANNEL, onCluster, type Served } from './scenario.ts'

const KEYS = 6
const JOBS = 5 * KEYS
/** The longest is several message timeouts. */
const JOB_MS = [5, 300, 4_000, 18_000]
const EVENT_COUNT = 4
const SETTLE_MS = 300_000

export function runLongJobsScenario(seed: number): Promise<Outcome> {
  return onCluster(seed, play)
}

async function play(cluster: SimulatedCluster, loop: EventLoop, served: Served): Promise<Outcome> {
  const { random } = cluster
  const history = new History()
  const settle = async (work: Promise<unknown>): Promise<void> => {
    let isDone = false
    void work.then(() => (isDone = true))
    history.check(await loop.runUntil(() => isDone, SETTLE_MS), 'every promise settles')
  }
  const producer = new Producer({ nsqd: ADDRESSES[0]! })
  const bodies = Array.from({ length: JOBS }, (_, id) => JSON.stringify({ id, key: id % KEYS }))
  await settle(producer.publishMany(CLUSTER_TOPIC, bodies).then(() => producer.close()))

  const [started, ended] = [new Set<number>(), new Set<number>()]
  const consumers = [1, 2].map(() => {
    const consumer = new Consumer({
      topic: CLUSTER_TOPIC,
      channel: CHANNEL,
      nsqd: ADDRESSES,
      leases: true,
      maxInFlight: random.pick([3, 12]),
      reconnectMaxMs: 1_000,
    }).on('error', () => {})
    consumer.run(async (message) => {
      const { id } = JSON.parse(message.text()) as { id: number }
      history.check(!started.has(id), 'a job runs once', `${id}`)
      history.check(id < KEYS || ended.has(id - KEYS), 'a key keeps its order', `${id}`)
      history.check(message.attempts === 1, 'a job uses one attempt', `${id}`)
      started.add(id)
      await loop.sleep(random.pick(JOB_MS))
      history.check(!message.signal.aborted, 'a job keeps its lease', `${id}`)
      ended.add(id)
    })
    return consumer
  })

  for (let i = 0; i < EVENT_COUNT; i++) {
    await loop.run(random.pick([2_000, 4_000]))
    const node = random.pick(cluster.listening)
    const { shards } = node.coordinator
    const event = random.pick(['restart', 'handover', 'cut'])
    if (event === 'cut') {
      for (const connection of served.all) if (random.chance(0.6)) connection.cut()
    } else if (event === 'handover') {
      shards.standsDown = () => true
      await loop.runUntil(() => shards.led.size === 0, SETTLE_MS)
      shards.standsDown = () => false
    } else {
      await settle(node.stop())
      // A node may stay away for longer than a lease lasts.
      await loop.run(random.pick([0, 8_000]))
      const next = cluster.restart(node)
      await loop.runUntil(() => next.isListening, SETTLE_MS)
    }
  }
  history.check(await loop.runUntil(() => ended.size === JOBS, SETTLE_MS), 'every job ends')
  // A lost response would show now, as a second run.
  await loop.run(12_000)
  await settle(Promise.all(consumers.map((consumer) => consumer.close())))
  return { violations: [...history.violations, ...cluster.history.violations], acknowledged: JOBS }
}
