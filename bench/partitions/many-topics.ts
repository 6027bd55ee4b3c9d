// What the number of replicated topics costs a cluster of three nsqd with standbys. NATS keeps running.

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { type NsqdProcess, parseNumber, residentBytes } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { nsqdCommand } from '../bundle.ts'
import { cpuMeter } from './costs.ts'
import { createPartitioned, STUCK_MS, verifyDepth } from './topics.ts'

const USAGE =
  'usage: many-topics.js <nats-server> [--topics=1,100,1000] [--checkout=<built checkout>] [--idle-seconds=10] [--logs=<folder>]'
const PARTITIONS = 1
const KEYS = 24
const CONCURRENT_CREATIONS = 8
const ROUND_PAUSE_MS = 20
/** The topic whose publishes are timed. It is the last by name and by age, so no order favours it. */
const WATCHED = 'watched'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    topics: { type: 'string', default: '1,100,1000' },
    checkout: { type: 'string' },
    'idle-seconds': { type: 'string', default: '10' },
    logs: { type: 'string' },
  },
})
const [natsServer] = positionals
if (natsServer === undefined) {
  console.error(USAGE)
  process.exit(2)
}
const command = nsqdCommand(values.checkout)
const idleSeconds = parseNumber(values['idle-seconds'])

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return (performance.now() - startMs) / 1_000
}

/** The steps of one row, on a cluster of its own. */
class Run {
  readonly #cluster: ReplicatedCluster
  #published = 0

  constructor(cluster: ReplicatedCluster) {
    this.#cluster = cluster
  }

  /** Each gets one message. */
  async createIdleTopics(count: number): Promise<void> {
    let next = 0
    const createSome = async (): Promise<void> => {
      while (next < count) {
        const topic = `idle-${next++}`
        await createPartitioned(this.#cluster, topic, PARTITIONS)
        await this.#publish(this.#cluster.nodes[0]!, topic, { id: 0, customer: topic })
      }
    }
    await Promise.all(Array.from({ length: CONCURRENT_CREATIONS }, createSome))
  }

  /** Repeats it until it is acknowledged. The id makes it count once. */
  #publish(node: NsqdProcess, topic: string, body: object): Promise<void> {
    const isAccepted = (): Promise<boolean> =>
      node.postOk(`/pub?topic=${topic}`, JSON.stringify(body)).then(
        () => true,
        () => false,
      )
    return this.#cluster.until(`${topic} accepts a publish`, isAccepted, STUCK_MS)
  }

  #publishEveryKey(): Promise<unknown> {
    const node = this.#cluster.nodes.find(({ isRunning }) => isRunning)!
    return this.#publishThrough(node)
  }

  #publishThrough(node: NsqdProcess): Promise<unknown> {
    return Promise.all(
      Array.from({ length: KEYS }, (_, customer) =>
        this.#publish(node, WATCHED, { id: this.#published++, customer }),
      ),
    )
  }

  /** Waits until each shard's latest term has a standby. Returns a leader of the watched topic. */
  async #settle(): Promise<NsqdProcess> {
    const cluster = this.#cluster
    const haveCaughtUp = async (): Promise<boolean> => {
      const all = await Promise.all(cluster.nodes.map((node) => node.topic(WATCHED)))
      const partitions = all.flatMap((topic) => (topic as Followed | undefined)?.partitions ?? [])
      return partitions.filter(({ standby }) => standby?.state === 'following').length >= PARTITIONS
    }
    await cluster.until('the standbys have caught up', haveCaughtUp, STUCK_MS)
    return (await cluster.leaders(WATCHED, STUCK_MS))[0]!
  }

  /** The mean of the nodes. */
  async idle(): Promise<{ cpuPercent: number; mebibytes: number }> {
    const { nodes } = this.#cluster
    await this.#settle()
    const cpuMicros = cpuMeter(nodes)
    const seconds = await secondsOf(() => sleep(idleSeconds * 1_000))
    const cpuPercent = cpuMicros() / 1e4 / seconds / nodes.length
    const bytes = nodes.reduce((sum, { pid }) => sum + residentBytes(pid)!, 0)
    return { cpuPercent, mebibytes: bytes / nodes.length / 2 ** 20 }
  }

  async failover(): Promise<number> {
    const leader = await this.#settle()
    await leader.end('SIGKILL')
    const seconds = await secondsOf(() => this.#publishEveryKey())
    await leader.restart()
    return seconds
  }

  /** From the start of the processes. Afterwards the shards are spread again. */
  async restart(): Promise<number> {
    const { nodes } = this.#cluster
    await Promise.all(nodes.map((node) => node.end('SIGKILL')))
    return secondsOf(async () => {
      await Promise.all(nodes.map((node) => node.restart()))
      await this.#publishEveryKey()
    })
  }

  /** The longest round of publishes while a leader shuts down. */
  async handover(): Promise<number> {
    const leader = await this.#settle()
    const other = this.#cluster.nodes.find((node) => node !== leader)!
    const ended = leader.end('SIGTERM')
    let longest = 0
    for (let isLast = false; !isLast; await sleep(ROUND_PAUSE_MS)) {
      isLast = !leader.isRunning
      longest = Math.max(longest, await secondsOf(() => this.#publishThrough(other)))
    }
    await ended
    await leader.restart()
    return longest
  }

  verify(): Promise<void> {
    return verifyDepth(this.#cluster, WATCHED, this.#published)
  }
}

interface Followed {
  readonly partitions?: readonly { readonly standby?: { readonly state: string } }[]
}

async function measure(topics: number): Promise<string[]> {
  await using cluster = await ReplicatedCluster.start({
    natsServer: natsServer!,
    command,
    flags: ['--replicate-standby'],
    hasLookupd: false,
    ...(values.logs !== undefined && { logFolder: values.logs }),
  })
  const run = new Run(cluster)
  await run.createIdleTopics(topics - 1)
  const creation = await secondsOf(() => createPartitioned(cluster, WATCHED, PARTITIONS))
  const { cpuPercent, mebibytes } = await run.idle()
  const pauses = [await run.failover(), await run.restart(), await run.handover()]
  await run.verify()
  return [
    topics.toLocaleString('en-US'),
    `${creation.toFixed(2)} s`,
    `${cpuPercent.toFixed(1)}%`,
    `${Math.round(mebibytes)} MiB`,
    ...pauses.map((seconds) => `${seconds.toFixed(1)} s`),
  ]
}

const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`)
const heads = [
  'Topics',
  'Creating the last',
  'Idle CPU',
  'Memory',
  'Failover',
  'Restart',
  'Handover',
]
printRow(heads)
printRow(heads.map(() => '---:'))
for (const topics of values.topics.split(',')) printRow(await measure(parseNumber(topics)))
