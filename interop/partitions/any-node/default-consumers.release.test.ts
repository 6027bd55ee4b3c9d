// One consumer with its library's defaults, and so with one RDY, gets a whole partitioned topic from three nodes.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { TempFolder } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { prepareOrSkip } from '../../skip.ts'
import { ClientProcess, type Delivery } from '../clients/client-process.ts'
import { preparePrograms } from '../clients/programs.ts'
import { createPartitioned, TOPIC } from '../topic.ts'
import { NGINX_MISSING, startLoadBalancer } from './load-balancer.ts'

const CUSTOMERS = 30
const ROUNDS = 3
const PAUSE_MS = 20
/** The libraries reconnect after up to 78 s, and a killed node's messages time out after 60 s. */
const STUCK_MS = 240_000

interface Invoice {
  readonly customer: number
  readonly round: number
  readonly sentMs: number
}

/** The only consumer of its channel. */
class Worker {
  readonly channel: string
  readonly skipped: string[] = []
  /** From the publish to the first delivery. */
  readonly delaysMs: number[] = []
  repeats = 0
  /** By customer, how many rounds it has handled. */
  readonly handled: number[] = Array.from({ length: CUSTOMERS }, () => 0)

  constructor(channel: string) {
    this.channel = channel
  }

  handle({ body, finish }: Delivery): void {
    const { customer, round, sentMs } = JSON.parse(body) as Invoice
    const next = this.handled[customer]!
    if (round > next) this.skipped.push(`round ${next} of customer ${customer}`)
    if (round < next) this.repeats += 1
    else this.delaysMs.push(performance.now() - sentMs)
    this.handled[customer] = Math.max(next, round + 1)
    finish()
  }
}

/** Publishes one message for each customer. Every attempt goes to the next node. Returns how long each took. */
async function publishRound(cluster: ReplicatedCluster, round: number): Promise<number[]> {
  const timesMs: number[] = []
  let attempts = round
  for (let customer = 0; customer < CUSTOMERS; customer++) {
    const sentMs = performance.now()
    const body = JSON.stringify({
      id: `${customer}/${round}`,
      customer,
      round,
      sentMs,
    })
    await cluster.until('a publish is acknowledged', async () => {
      const node = cluster.nodes[attempts++ % cluster.nodes.length]!
      const response = await node
        .request('POST', `/pub?topic=${TOPIC}`, body)
        .catch(() => undefined)
      return response?.status === 200
    })
    timesMs.push(performance.now() - sentMs)
    await sleep(PAUSE_MS)
  }
  return timesMs
}

function describe(timesMs: readonly number[]): string {
  const sorted = timesMs.map(Math.round).toSorted((a, b) => a - b)
  return `${sorted.length} messages, median delay ${sorted[sorted.length >> 1]} ms, longest ${sorted.at(-1)} ms`
}

const FAULTS: Readonly<Record<string, (cluster: ReplicatedCluster) => Promise<void>>> = {
  // nginx gives each node to one of its consumers.
  async 'a kill'(cluster) {
    const [node] = cluster.nodes
    await node!.end('SIGKILL')
    await cluster.until(
      'its partitions have moved',
      async () => !(await cluster.leaders(TOPIC)).includes(node!),
    )
    await node!.restart()
  },
  async 'a rolling restart'(cluster) {
    for (const node of cluster.nodes) {
      await node.end('SIGTERM')
      await node.restart()
      await cluster.until('it is back', async () => (await node.replication())?.state === 'open')
      await cluster.leaders(TOPIC)
    }
  },
}

for (const [fault, inject] of Object.entries(FAULTS)) {
  test(
    `default consumers serve all customers in order through ${fault}`,
    { skip: NGINX_MISSING, timeout: 600_000 },
    async (t) => {
      const programs = await prepareOrSkip(t, preparePrograms)
      if (programs === undefined) return
      using folder = new TempFolder('any-node')
      await using cluster = await ReplicatedCluster.start({ natsServer: programs.natsServer })
      await using nginx = await startLoadBalancer(folder, cluster.addresses)
      const routes = { nsqlookupd: [cluster.lookupd.httpAddress], nginx: [nginx.address, '--nsqd'] }
      const setups = ['go-nsq', 'pynsq', 'nsqjs'].flatMap((library) =>
        Object.entries(routes).map(([route, args]) => ({
          library,
          args,
          channel: `${library}.${route}`,
        })),
      )
      await createPartitioned(
        cluster,
        setups.map(({ channel }) => channel),
      )
      await cluster.until(
        'all nodes lead',
        async () => new Set(await cluster.leaders(TOPIC)).size === 3,
      )
      const workers = setups.map(({ library, args, channel }) => {
        const worker = new Worker(channel)
        const command = [...programs.clients[library]!, TOPIC, channel, ...args, '--defaults']
        const client = new ClientProcess(channel, command, folder.at(channel), (one) =>
          worker.handle(one),
        )
        t.after(() => client.process.kill())
        return worker
      })

      let rounds = 0
      const phase = async (name: string, isOver: (published: number) => boolean): Promise<void> => {
        const acksMs: number[] = []
        for (let i = 0; !isOver(i); i++) acksMs.push(...(await publishRound(cluster, rounds++)))
        console.log(`the producer's OK ${name}: ${describe(acksMs)}`)
        for (const { channel, handled, skipped, delaysMs } of workers) {
          const isServed = (): boolean => handled.every((count) => count === rounds)
          await cluster.withLogs(() =>
            cluster.until(`${channel} serves all customers ${name}`, isServed, STUCK_MS),
          )
          assert.deepEqual(skipped, [], channel)
          console.log(`${channel} ${name}: ${describe(delaysMs.splice(0))}`)
        }
      }
      await phase('while connecting', (published) => published === 1)
      await phase('before the fault', (published) => published === ROUNDS)
      let hasEnded = false
      const injected = sleep(10 * PAUSE_MS)
        .then(() => inject(cluster))
        .finally(() => (hasEnded = true))
      await Promise.all([injected, phase('during the fault', () => hasEnded)])
      await phase('after the fault', (published) => published === ROUNDS)
      if (fault !== 'a kill')
        for (const { channel, repeats } of workers) assert.equal(repeats, 0, channel)
    },
  )
}
