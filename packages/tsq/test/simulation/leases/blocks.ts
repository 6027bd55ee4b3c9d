// One scenario: a worker is idle until some phase of the heartbeat, and then gets a job whose handler
// blocks the event loop for nearly a message timeout. Each such job must run once.

import { Consumer, Producer } from '@tsq/client'
import { CLUSTER_TOPIC } from '@tsq/nsqd/testing'
import { Random } from '@tsq/testing'

import { CHANNEL, TOPIC } from '../cluster.ts'
import { EventLoop } from '../event-loop.ts'
import { History } from '../history.ts'
import { Network } from '../network.ts'
import { ADDRESSES, CHANNEL as CLUSTER_CHANNEL, onCluster } from '../partitioned/scenario.ts'
import { inSimulatedProcess, type SimulatedProcess } from '../process.ts'
import type { Outcome } from '../scenario.ts'
import { Servers } from './servers.ts'

const JOB_COUNT = 3
const TIMEOUT_MS = 30_000
/** The interval of renewals, and a second for the network. */
const MARGIN_MS = 3_000

interface Setup {
  readonly nsqd: string
  readonly topic: string
  readonly channel: string
}

export function runBlockScenario(seed: number): Promise<Outcome> {
  return seed % 4 === 0 ? runOnCluster(seed) : runOnOneNode(seed)
}

async function runOnOneNode(seed: number): Promise<Outcome> {
  const loop = new EventLoop()
  const history = new History()
  const process = { random: new Random(seed), loop, history, network: new Network(loop, 1) }
  await inSimulatedProcess(process, () => {
    const nsqd = new Servers(process).addressesOn(0)[0]!
    return play(process, { nsqd, topic: TOPIC, channel: CHANNEL })
  })
  return { violations: history.violations, acknowledged: JOB_COUNT }
}

/** The worker knows one node, so most of its jobs come from partitions that others lead. */
function runOnCluster(seed: number): Promise<Outcome> {
  return onCluster(seed, async (cluster, loop) => {
    const { random } = cluster
    const history = new History()
    const setup = { nsqd: random.pick(ADDRESSES), topic: CLUSTER_TOPIC, channel: CLUSTER_CHANNEL }
    await play({ random, loop, history }, setup)
    const violations = [...history.violations, ...cluster.history.violations]
    return { violations, acknowledged: JOB_COUNT }
  })
}

async function play(
  { random, loop, history }: Omit<SimulatedProcess, 'network'>,
  setup: Setup,
): Promise<void> {
  const leases = random.chance(0.7)
  // By default two heartbeats last as long as the timeout. Only a lease outlasts them.
  const heartbeatIntervalMs = TIMEOUT_MS / (leases ? random.pick([2, 2, 6]) : 2)
  const consumer = new Consumer({ ...setup, leases, heartbeatIntervalMs, msgTimeoutMs: TIMEOUT_MS })
  consumer.on('error', ({ message }) => history.check(false, 'a block causes no error', message))
  const started = new Set<number>()
  consumer.run(async (message) => {
    const { id } = message.json<{ id: number }>()
    const { signal } = message
    history.check(!started.has(id), 'a job runs once', `${id}`)
    started.add(id)
    if (leases && random.chance(0.5)) await loop.sleep(random.between(1, MARGIN_MS))
    loop.pause(TIMEOUT_MS - MARGIN_MS)
    await loop.sleep(1)
    await loop.sleep(random.pick([0, 1_000]))
    history.check(!signal.aborted, 'a block aborts no signal', String(signal.reason))
  })

  const finish = async (work: Promise<unknown>): Promise<void> => {
    let isDone = false
    void work.then(() => (isDone = true))
    history.check(await loop.runUntil(() => isDone, 4 * TIMEOUT_MS), 'every promise settles')
  }
  for (let id = 0; id < JOB_COUNT; id++) {
    await loop.run(random.between(0, heartbeatIntervalMs))
    const producer = new Producer({ nsqd: setup.nsqd }).on('error', () => {})
    // The delay lets the producer close before the handler blocks their process.
    const published = producer.publishJson(setup.topic, { id, key: id }, { delayMs: 1_000 })
    await finish(published.then(() => producer.close()))
    history.check(await loop.runUntil(() => started.has(id), TIMEOUT_MS), 'every job starts')
    await loop.run(2 * MARGIN_MS)
  }
  await finish(consumer.close())
}
