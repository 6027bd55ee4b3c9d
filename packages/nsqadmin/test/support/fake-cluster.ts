// A cluster of any size in one process: an nsqlookupd and nsqds that answer nsqadmin's requests, with counters that
// grow from one request to the next. For tests, benchmarks, and developing the web UI:
//
// node packages/nsqadmin/dist/test/support/fake-cluster-main.js --nodes=81 --clients=592 --topics=2000

import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

export interface FakeClusterOptions {
  readonly nodes: number
  /** On each node, spread over its channels. */
  readonly clientsPerNode: number
  /** In the whole cluster. */
  readonly topics: number
  /** How many nodes carry each topic. */
  readonly nodesPerTopic: number
  readonly channelsPerTopic: number
}

export const SMALL: FakeClusterOptions = {
  nodes: 3,
  clientsPerNode: 4,
  topics: 5,
  nodesPerTopic: 2,
  channelsPerTopic: 2,
}

/** The size of a big real cluster (nsqio/nsq #1325). */
export const BIG: FakeClusterOptions = {
  nodes: 81,
  clientsPerNode: 592,
  topics: 2_000,
  nodesPerTopic: 4,
  channelsPerTopic: 2,
}

const SLOW_MS = 2_000

/** How a node behaves. A dead one is also missing from nsqlookupd. */
export type NodeBehavior =
  | 'healthy'
  | 'dead'
  | 'silent'
  | 'slow'
  | 'malformed'
  | 'huge'
  | 'refusing'
  | 'phishing'

interface FakeNode {
  readonly index: number
  readonly server: Server
  readonly port: number
  readonly topics: readonly string[]
  behavior: NodeBehavior
  startTime: number
}

export class FakeCluster implements AsyncDisposable {
  readonly options: FakeClusterOptions
  /** The number of requests to all nodes, by path. */
  readonly requestCounts = new Map<string, number>()
  /** Topics that no node has any more. */
  inactiveTopics: readonly string[] = []
  /** Every node's response to `/peek`. */
  peekResponse: object = { messages: [], complete: true }
  /** Every node's responses to other requests, by path. */
  readonly responses = new Map<string, object>()
  /** The requests to all nodes, except for statistics: `POST /pub?topic=orders`. */
  readonly requests: string[] = []
  /** The `replication` statistics by node index. Such a node replicates every topic. */
  readonly replication = new Map<number, object>()
  readonly #nodes: FakeNode[] = []
  #lookupd: Server | undefined
  #lookupdPort = 0
  #round = 0

  static async start(options: FakeClusterOptions = SMALL): Promise<FakeCluster> {
    const cluster = new FakeCluster(options)
    await cluster.#listen()
    return cluster
  }

  private constructor(options: FakeClusterOptions) {
    this.options = options
  }

  get lookupdAddress(): string {
    return `127.0.0.1:${this.#lookupdPort}`
  }

  get nodeAddresses(): string[] {
    return this.#nodes.map(({ port }) => `127.0.0.1:${port}`)
  }

  setBehavior(index: number, behavior: NodeBehavior): void {
    this.#nodes[index]!.behavior = behavior
  }

  /** Acts as if a node had been restarted: its counters start from zero. */
  restart(index: number): void {
    this.#nodes[index]!.startTime += 1
  }

  /** Makes the counters grow. */
  advance(): void {
    this.#round += 1
  }

  async close(): Promise<void> {
    const servers = [this.#lookupd, ...this.#nodes.map(({ server }) => server)]
    await Promise.all(
      servers.map(async (server) => {
        if (server === undefined) return
        server.closeAllConnections()
        server.close()
        await once(server, 'close')
      }),
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #listen(): Promise<void> {
    const { nodes, topics, nodesPerTopic } = this.options
    for (let index = 0; index < nodes; index++) {
      const own: string[] = []
      for (let topic = 0; topic < topics; topic++) {
        if ((index - topic + nodes * topics) % nodes < nodesPerTopic) own.push(topicName(topic))
      }
      const server = createServer(
        (request, response) => void this.#respondAsNode(this.#nodes[index]!, request, response),
      )
      const port = await listening(server)
      this.#nodes.push({ index, server, port, topics: own, behavior: 'healthy', startTime: 1 })
    }
    this.#lookupd = createServer((request, response) =>
      this.#respondAsLookupd(request.url ?? '', response),
    )
    this.#lookupdPort = await listening(this.#lookupd)
  }

  #respondAsLookupd(target: string, response: ServerResponse): void {
    const url = new URL(target, 'http://x')
    const topic = url.searchParams.get('topic')
    const names = Array.from({ length: this.options.topics }, (_, i) => topicName(i))
    switch (url.pathname) {
      case '/topics':
        send(response, { topics: [...names, ...this.inactiveTopics] })
        break
      case '/nodes': {
        const alive = this.#nodes.filter(({ behavior }) => behavior !== 'dead')
        send(response, { producers: alive.map((node) => producer(node, true)) })
        break
      }
      case '/lookup': {
        const found = this.#nodes.filter(({ topics }) => topics.includes(topic ?? ''))
        const isKnown = found.length > 0 || this.inactiveTopics.includes(topic ?? '')
        if (!isKnown) send(response, { message: 'TOPIC_NOT_FOUND' }, 404)
        else send(response, { channels: [], producers: found.map((node) => producer(node, false)) })
        break
      }
      default:
        send(response, {})
    }
  }

  async #respondAsNode(
    node: FakeNode,
    { method, url: target = '' }: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const url = new URL(target, 'http://x')
    if (url.pathname !== '/stats') this.requests.push(`${method} ${target}`)
    this.requestCounts.set(url.pathname, (this.requestCounts.get(url.pathname) ?? 0) + 1)
    if (node.behavior === 'slow' && url.pathname === '/stats') await sleep(SLOW_MS)
    switch (node.behavior) {
      case 'slow':
        break
      case 'silent':
        return
      case 'dead':
      case 'refusing':
        response.destroy()
        return
      case 'malformed':
        send(response, { topics: [{ topic_name: 7 }] })
        return
      case 'phishing':
        send(response, { message: 'log in at evil.example' }, 500)
        return
      case 'huge':
        sendEndlessly(response)
        return
      case 'healthy':
    }
    if (url.pathname === '/peek') {
      send(response, this.peekResponse)
      return
    }
    if (url.pathname !== '/stats') {
      const usual = url.pathname === '/info' ? producer(node, false) : {}
      send(response, { ...usual, ...this.responses.get(url.pathname) })
      return
    }
    const params = url.searchParams
    send(
      response,
      this.stats(node.index, {
        topic: params.get('topic'),
        channel: params.get('channel'),
        clients: params.get('include_clients') !== 'false',
      }),
    )
  }

  /** A node's own statistics. */
  stats(
    index: number,
    filter: {
      readonly topic?: string | null
      readonly channel?: string | null
      readonly clients?: boolean
    } = {},
  ): object {
    const node = this.#nodes[index]!
    const { channelsPerTopic, clientsPerNode } = this.options
    const channelsHere = Math.max(1, node.topics.length * channelsPerTopic)
    const clientsPerChannel = Math.ceil(clientsPerNode / channelsHere)
    const replication = this.replication.get(index)
    let left = clientsPerNode
    const topics = node.topics.flatMap((name, t) => {
      if (filter.topic && filter.topic !== name) return []
      const published = (this.#round + 1) * 100 + t
      const channels = Array.from({ length: channelsPerTopic }, (_, c) => {
        const clients = Math.min(clientsPerChannel, left)
        left -= clients
        return {
          channel_name: `channel-${c}`,
          depth: (t * 7 + c) % 100,
          backend_depth: 0,
          in_flight_count: clients,
          deferred_count: t % 3,
          message_count: published,
          requeue_count: this.#round,
          timeout_count: 0,
          client_count: clients,
          clients: filter.clients === true ? makeClients(index, t, c, clients) : null,
          paused: false,
          e2e_processing_latency: { count: 0, percentiles: null },
        }
      }).filter((channel) => !filter.channel || filter.channel === channel.channel_name)
      return [
        {
          topic_name: name,
          channels,
          depth: 0,
          backend_depth: 0,
          message_count: published,
          message_bytes: published * 200,
          paused: false,
          e2e_processing_latency: { count: 0, percentiles: null },
          ...(replication === undefined ? {} : { replicated: true }),
        },
      ]
    })
    return {
      version: '1.3.0',
      health: 'OK',
      start_time: node.startTime,
      topics,
      producers: null,
      node: {
        memory_bytes: 5_000,
        disk_bytes: 600,
        disk_free_bytes: 70,
        disk_size_bytes: 800,
        up_ms: 86_400_000,
        time_ms: Date.now(),
      },
      ...(replication === undefined ? {} : { replication }),
    }
  }
}

export function topicName(index: number): string {
  return `service-${index % 50}.events-${index}`
}

function producer({ index, port, topics }: FakeNode, withTopics: boolean): object {
  return {
    remote_address: `127.0.0.1:${20_000 + index}`,
    hostname: `host-${String(index).padStart(3, '0')}`,
    broadcast_address: '127.0.0.1',
    tcp_port: port - 1,
    http_port: port,
    version: '1.3.0',
    ...(withTopics ? { topics, tombstones: topics.map(() => false) } : {}),
  }
}

function makeClients(node: number, topic: number, channel: number, count: number): object[] {
  return Array.from({ length: count }, (_, i) => ({
    client_id: `consumer-${i}`,
    hostname: `consumer-${node}-${i}.example.com`,
    version: 'V2',
    remote_address: `10.${node}.${topic % 256}.${i % 256}:${30_000 + channel}`,
    state: 3,
    ready_count: 10,
    in_flight_count: 1,
    message_count: 1_000 + i,
    finish_count: 990 + i,
    requeue_count: 0,
    connect_ts: 1_700_000_000,
    sample_rate: 0,
    deflate: false,
    snappy: true,
    user_agent: 'go-nsq/1.1.0',
    tls: false,
    tls_cipher_suite: '',
    tls_version: '',
    tls_negotiated_protocol: '',
    tls_negotiated_protocol_is_mutual: false,
  }))
}

async function listening(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

function send(response: ServerResponse, json: object, status = 200): void {
  const body = JSON.stringify(json)
  response.writeHead(status, {
    'Content-Type': 'application/json; charset=utf-8',
    'Content-Length': Buffer.byteLength(body),
  })
  response.end(body)
}

function sendEndlessly(response: ServerResponse): void {
  const megabyte = Buffer.alloc(1024 * 1024, ' ')
  const fill = (): void => {
    while (!response.destroyed && response.write(megabyte));
  }
  response.on('drain', fill)
  fill()
}
