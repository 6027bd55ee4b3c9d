// Three nsqds on three NATS servers publish a one-second schedule to a topic of each kind, while the owner is killed again and again.

import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer } from '@tsq/client'
import { Admin } from '@tsq/admin/api'
import { type Random, until } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { natsProgram } from '../replication/nats-program.ts'

const CHANNEL = 'workers'
const WAIT = { timeoutMs: 120_000, everyMs: 250 }
/** By topic, which is also the name of its schedule. */
const SETTINGS = {
  plain: {},
  deduplicated: { dedupe_by: 'json:/id' },
  partitioned: { partitions: 3, order_by: 'json:/due', dedupe_by: 'json:/id' },
}

export interface Outcome {
  readonly dueTimes: number
  readonly violations: readonly string[]
  /** The longest time from a due time to its first delivery. */
  readonly maxLateMs: number
}

interface Observed {
  readonly topic: string
  readonly firstMs: number
  /** The message ids of each due time. */
  readonly ids: Map<number, Set<string>>
  maxLateMs: number
}

export async function killLeaders(
  rounds: number,
  random: Random,
  note: (text: string) => void,
): Promise<Outcome> {
  await using cluster = await ReplicatedCluster.start({ natsServer: await natsProgram() })
  return await cluster.withLogs(async () => {
    using admin = new Admin({ lookupd: cluster.lookupd.httpAddress })
    await until(
      'all nodes are registered',
      async () => (await admin.stats()).nodes.length === 3,
      WAIT,
    )
    const consumers: Consumer[] = []
    try {
      const all: Observed[] = []
      for (const [topic, settings] of Object.entries(SETTINGS)) {
        if (topic !== 'plain') await admin.setTopicSettings(topic, settings)
        await admin.createChannel(topic, CHANNEL)
        const body = '{"id":1,"due":{{due_ms}}}'
        const { next } = await admin.setSchedule(topic, {
          topic,
          body,
          every: '1s',
          missed: 'all',
          maxMissed: 1_000,
        })
        all.push({ topic, firstMs: Date.parse(next[0]!), ids: new Map(), maxLateMs: 0 })
        consumers.push(consume(cluster, all.at(-1)!))
      }
      for (let round = 0; round < rounds; round++) {
        await caughtUp(all)
        await killOwner(cluster, admin, all[round % all.length]!.topic, random, note)
      }
      await caughtUp(all).catch(() => undefined)
      // More runs became due during the failover.
      const endMs = Date.now() - 5_000
      await caughtUp(all, endMs).catch(() => undefined)
      return outcomeOf(all, endMs)
    } finally {
      await Promise.all(consumers.map((consumer) => consumer.close()))
    }
  })
}

function consume({ addresses }: ReplicatedCluster, observed: Observed): Consumer {
  const { topic, ids } = observed
  const consumer = new Consumer({
    nsqd: addresses,
    topic,
    channel: CHANNEL,
    maxInFlight: 60,
    reconnectMaxMs: 2_000,
  })
  // Lost connections are expected, and the consumer reconnects.
  consumer.on('error', () => undefined)
  consumer.run((message) => {
    const { due } = JSON.parse(message.text()) as { due: number }
    if (!ids.has(due)) observed.maxLateMs = Math.max(observed.maxLateMs, Date.now() - due)
    ids.set(due, (ids.get(due) ?? new Set<string>()).add(message.id))
  })
  return consumer
}

function missing({ firstMs, ids }: Observed, endMs: number): number[] {
  const count = Math.ceil((endMs - firstMs) / 1_000)
  return Array.from({ length: count }, (_, i) => firstMs + i * 1_000).filter((ms) => !ids.has(ms))
}

async function caughtUp(all: readonly Observed[], endMs = Date.now() + 2_000): Promise<void> {
  await until(
    'every due time is delivered',
    () => all.every((one) => missing(one, endMs).length === 0),
    WAIT,
  )
}

/** Half of the nodes lose their disks too. */
async function killOwner(
  { nodes }: ReplicatedCluster,
  admin: Admin,
  name: string,
  random: Random,
  note: (text: string) => void,
): Promise<void> {
  let owner: string | undefined
  await until(
    'the schedule has an owner',
    async () => (owner = (await admin.schedule(name)).owner) !== undefined,
    WAIT,
  )
  const node = nodes.find(({ httpAddress }) => httpAddress === owner)!
  // A run takes some milliseconds after each full second, and only a kill within it could repeat or lose it.
  const offsetMs = random.below(40)
  await sleep(1_000 - (Date.now() % 1_000) + offsetMs)
  const losesDisk = random.chance(0.5)
  await (losesDisk ? node.lose() : node.end('SIGKILL'))
  note(
    `killed ${node.name}${losesDisk ? ' and its disk' : ''}, the owner of ${name}, ${offsetMs} ms into a run`,
  )
  await node.restart()
}

function outcomeOf(all: readonly Observed[], endMs: number): Outcome {
  const violations = all.flatMap((one) => [
    ...missing(one, endMs).map((ms) => `${one.topic} lacks ${ms}`),
    ...[...one.ids]
      .filter(([, ids]) => ids.size > 1)
      .map(([ms, ids]) => `${one.topic} stored ${ms} as ${[...ids].join(' and ')}`),
  ])
  return {
    dueTimes: all.reduce((sum, { ids }) => sum + ids.size, 0),
    violations,
    maxLateMs: Math.max(...all.map(({ maxLateMs }) => maxLateMs)),
  }
}
