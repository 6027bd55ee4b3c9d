// Three nsqd and three NATS servers on loopback.

import { mkdirSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

import { DaemonProcess, findFreePort, NatsCluster, TempFolder, until } from '@tsq/testing'

const NSQD = fileURLToPath(new URL('../../../packages/tsq/bin/nsqd.js', import.meta.url))
const NODES = 3
const CHANNEL = 'unread'
/** Ends a run that is stuck. */
const STUCK_MS = 300_000
const POLL_MS = 100

interface TopicStats {
  readonly channels: readonly { readonly depth: number }[]
  readonly partitions?: readonly { readonly leader: string | null }[]
}

export function waitUntil(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  return until(what, holds, { timeoutMs: STUCK_MS, everyMs: POLL_MS })
}

/** An nsqd that restarts on the same ports. */
export class Node {
  readonly tcpAddress: string
  readonly httpAddress: string
  readonly #dataPath: string
  readonly #flags: readonly string[]
  #process: DaemonProcess | undefined

  constructor(tcpPort: number, httpPort: number, dataPath: string, flags: readonly string[]) {
    this.tcpAddress = `127.0.0.1:${tcpPort}`
    this.httpAddress = `127.0.0.1:${httpPort}`
    this.#dataPath = dataPath
    this.#flags = flags
  }

  get process(): DaemonProcess {
    return this.#process!
  }

  async start(): Promise<void> {
    mkdirSync(this.#dataPath, { recursive: true })
    this.#process = new DaemonProcess([
      process.execPath,
      NSQD,
      `--data-path=${this.#dataPath}`,
      `--tcp-address=${this.tcpAddress}`,
      `--http-address=${this.httpAddress}`,
      '--broadcast-address=127.0.0.1',
      ...this.#flags,
    ])
    await this.#process.listening()
  }

  async kill(): Promise<void> {
    await this.#process?.end('SIGKILL')
  }

  eraseDisk(): void {
    rmSync(this.#dataPath, { recursive: true })
  }

  async stats(topic: string): Promise<TopicStats | undefined> {
    const text = await this.process.get(`/stats?format=json&include_clients=false&topic=${topic}`)
    return (JSON.parse(text) as { readonly topics: readonly TopicStats[] }).topics[0]
  }
}

export class Cluster implements AsyncDisposable {
  readonly nats: NatsCluster
  readonly nodes: Node[] = []
  readonly #folder = new TempFolder('bench-partitions')

  static async start(natsServer: string): Promise<Cluster> {
    const cluster = new Cluster(await NatsCluster.start(natsServer))
    try {
      for (let id = 1; id <= NODES; id++) await cluster.#addNode(id)
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
    return cluster
  }

  private constructor(nats: NatsCluster) {
    this.nats = nats
  }

  /** A replicated topic without settings, and one channel that nobody reads. */
  async createUnpartitioned(topic: string): Promise<void> {
    for (const { process } of this.nodes) {
      assertOk(await process.post(`/topic/create?topic=${topic}`))
      assertOk(await process.post(`/channel/create?topic=${topic}&channel=${CHANNEL}`))
    }
  }

  /** An ordered and deduplicated topic, and one channel that nobody reads. */
  async createPartitioned(topic: string, partitions: number): Promise<void> {
    const { process } = this.nodes[0]!
    const settings = { partitions, order_by: 'json:/customer', dedupe_by: 'json:/id' }
    await waitUntil('the cluster accepts the settings', async () => {
      const target = `/topic/settings?topic=${topic}&cluster=true`
      const response = await process.put(target, JSON.stringify(settings))
      if (response.status !== 503) assertOk(response)
      return response.status === 200
    })
    assertOk(await process.post(`/channel/create?topic=${topic}&channel=${CHANNEL}`))
  }

  /** Waits until every partition has a leader, and returns one leader per partition. */
  async leaders(topic: string): Promise<Node[]> {
    let found: Node[] = []
    await waitUntil(`every partition of ${topic} has a leader`, async () => {
      const partitions = (await this.nodes[0]!.stats(topic))?.partitions ?? []
      found = partitions.flatMap(({ leader }) =>
        this.nodes.filter(({ httpAddress }) => httpAddress === leader),
      )
      return found.length > 0 && found.length === partitions.length
    })
    return found
  }

  /** @throws unless the topic's channel holds exactly this many messages on all nodes together. */
  async verifyDepth(topic: string, expected: number): Promise<void> {
    let depth = 0
    try {
      await waitUntil(`${topic} holds ${expected} messages`, async () => {
        const all = await Promise.all(this.nodes.map((node) => node.stats(topic)))
        depth = all.reduce((sum, stats) => sum + (stats?.channels[0]?.depth ?? 0), 0)
        return depth === expected
      })
    } catch (cause) {
      throw new Error(`${topic} holds ${depth} messages; ${expected} were acknowledged`, { cause })
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
    await this.nats[Symbol.asyncDispose]()
    this.#folder[Symbol.dispose]()
  }

  async #addNode(id: number): Promise<void> {
    const node = new Node(
      await findFreePort(),
      await findFreePort(),
      this.#folder.at(`nsqd-${id}`),
      [
        `--node-id=${id}`,
        `--replicate-to=${this.nats.urls.join(',')}`,
        `--replicate-monitor=${this.nats.monitors.join(',')}`,
      ],
    )
    this.nodes.push(node)
    await node.start()
  }
}

function assertOk({ status, text }: { readonly status: number; readonly text: string }): void {
  if (status !== 200) throw new Error(`HTTP ${status}: ${text}`)
}
