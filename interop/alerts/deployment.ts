import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer } from '@tsq/client'
import type { Finding } from '@tsq/admin'
import { findFreePort, NatsCluster, NsqdProcess, scriptOf, until } from '@tsq/testing'

export const WAIT = { timeoutMs: 150_000, everyMs: 2_000 }
const PUBLISH_MS = 500

/** The servers and clients of one Prometheus job. Its load goes to the channel `billing` of the topic `orders`. */
export class Deployment implements AsyncDisposable {
  readonly nodes: NsqdProcess[] = []
  /** The ids that were acknowledged, and those that were delivered. */
  readonly acknowledged: number[] = []
  readonly delivered = new Set<number>()
  readonly #natsProgram: string
  readonly #cleanups: (() => unknown)[] = []
  #lastId = 0

  constructor(natsProgram: string) {
    this.#natsProgram = natsProgram
  }

  /** Runs at disposal, in reverse order. */
  defer(cleanup: () => unknown): void {
    this.#cleanups.unshift(cleanup)
  }

  async addNode(flags: readonly string[] = [], dataPath?: string): Promise<NsqdProcess> {
    const node = await NsqdProcess.start({
      flags: [
        `--tcp-address=127.0.0.1:${await findFreePort()}`,
        `--http-address=127.0.0.1:${await findFreePort()}`,
        `--node-id=${this.nodes.length + 1}`,
        ...flags,
      ],
      killsOnDispose: true,
      ...(dataPath !== undefined && { dataPath }),
    })
    this.defer(() => node[Symbol.asyncDispose]())
    this.nodes.push(node)
    await this.ready(node)
    await node.createTopic('orders', 'billing')
    return node
  }

  ready(node: NsqdProcess): Promise<void> {
    return until(
      'nsqd is ready',
      async () => (await node.request('GET', '/ready')).status === 200,
      WAIT,
    )
  }

  /** Three NATS servers, and nodes that replicate to them. */
  async addCluster(nodes: number, partitions: number): Promise<NatsCluster> {
    const nats = await NatsCluster.start(this.#natsProgram)
    this.defer(() => nats[Symbol.asyncDispose]())
    const flags = [
      `--replicate-to=${nats.urls.join(',')}`,
      `--replicate-monitor=${nats.monitors.join(',')}`,
    ]
    for (let i = 0; i < nodes; i++) await this.addNode(flags)
    const settings = JSON.stringify({ partitions, order_by: 'json:/Customer' })
    const isSet = async (): Promise<boolean> =>
      (await this.nodes[0]!.put('/topic/settings?topic=orders&cluster=true', settings)).status ===
      200
    await until('the topic is partitioned', isSet, WAIT)
    return nats
  }

  consume(nodes = this.nodes): void {
    const consumer = new Consumer({
      topic: 'orders',
      channel: 'billing',
      nsqd: nodes.map(({ tcpAddress }) => tcpAddress),
      maxInFlight: 30,
    })
    consumer.run((message) => void this.delivered.add(JSON.parse(message.text()).id))
    this.defer(() => consumer[Symbol.asyncDispose]())
  }

  /** Publishes to every node until disposal. */
  startLoad(): void {
    const stopping = new AbortController()
    const loops = this.nodes.map(async (node) => {
      while (!stopping.signal.aborted) {
        const id = ++this.#lastId
        const body = JSON.stringify({ id, Customer: id % 30 })
        const response = await node.post('/pub?topic=orders', body).catch(() => undefined)
        if (response?.status === 200) this.acknowledged.push(id)
        await sleep(PUBLISH_MS)
      }
    })
    this.defer(() => {
      stopping.abort()
      return Promise.all(loops)
    })
  }

  /** Waits for a new publish to succeed, and for all acknowledged messages to arrive. */
  async flows(): Promise<void> {
    const { length } = this.acknowledged
    await until('a publish succeeds', () => this.acknowledged.length > length, WAIT)
    const ids = [...this.acknowledged]
    await until('all messages have arrived', () => ids.every((id) => this.delivered.has(id)), WAIT)
  }

  tsq(...args: readonly string[]): Promise<{ isOk: boolean; output: string }> {
    const addresses = this.nodes.map(({ httpAddress }) => `--nsqd-http-address=${httpAddress}`)
    const command = [scriptOf('tsq'), ...args, ...addresses]
    return new Promise((resolve) => {
      execFile(process.execPath, command, (error, stdout, stderr) =>
        resolve({ isOk: error === null, output: stdout || stderr }),
      )
    })
  }

  async findings(): Promise<Finding[]> {
    return JSON.parse((await this.tsq('status', '--json')).output).findings
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const cleanup of this.#cleanups) await cleanup()
  }
}
