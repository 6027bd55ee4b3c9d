// Adds, replaces and cancels the jobs of an ordered topic on the simulated cluster.

import assert from 'node:assert/strict'

import { Partitioner } from '@tsq/broker'
import { type TopicName, withHeaders } from '@tsq/protocol'

import { SimulatedApi } from '../../../support/simulated-api.ts'
import { CHANNEL } from '../../support.ts'
import { TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'

const SETTINGS = {
  order_by: 'json:/key',
  dedupe_by: 'json:/id',
  dedupe_for: '1h',
  dedupe_count: 1_000,
  track_ids: 'yes',
}

export interface Job {
  readonly id: string
  readonly key: number | undefined
  /** Unique. It is also the token of the publish. */
  readonly name: string
}

export type Publish = readonly [job: Job, headers?: Readonly<Record<string, string>>]

export interface Response {
  readonly status: number
  readonly id?: string
  readonly result?: string
  readonly cancelled?: readonly string[]
}

export class JobClient {
  readonly cluster: SimulatedCluster
  /** The jobs that {@link work} has received. */
  readonly delivered: Job[] = []
  readonly #apis = new WeakMap<SimulatedNode, SimulatedApi>()
  readonly #finishers: (() => void)[] = []

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** Three nodes, or without `partitions` a single one. */
  static async start(seed: number, values: Record<string, string | number>): Promise<JobClient> {
    const cluster = await SimulatedCluster.start(seed, 'partitions' in values ? 3 : 1, 0.5)
    await cluster.change({ kind: 'set', values: { ...SETTINGS, ...values } })
    cluster.listening[0]!.broker.topic(TOPIC as TopicName)
    const client = new JobClient(cluster)
    const created = client.request(
      cluster.listening[0]!,
      'POST /channel/create',
      `channel=${CHANNEL}`,
    )
    assert.equal((await cluster.timeline.wait(created)).status, 200)
    await cluster.timeline.pass(1_000)
    return client
  }

  shardOf(key: number): number {
    const { partitions } = this.cluster.listening[0]!.coordinator.catalog.get(TOPIC)!.layout!
    const body = Buffer.from(JSON.stringify({ key }))
    const partitioner = new Partitioner(partitions.length, SETTINGS.order_by, 'off', true)
    return partitions[partitioner.partitionOf(body, 0, 0, body.length)]!.shard
  }

  /** Pipelines publishes on one connection. Resolves to whether all were acknowledged. */
  publish(node: SimulatedNode, ...publishes: Publish[]): Promise<boolean> {
    return new Promise((resolve) => {
      let left = publishes.length
      const connection = node.connect({
        onOk: () => --left === 0 && connection.destroy(),
        onClosed: () => resolve(left === 0),
      })
      for (const [job, headers] of publishes) {
        const body = Buffer.from(JSON.stringify(job))
        if (headers === undefined) connection.send(`PUB ${TOPIC}\n`, body)
        else
          connection.send(
            `PUB_EXT ${TOPIC}\n`,
            withHeaders(Buffer.from(JSON.stringify(headers)), body),
          )
      }
    })
  }

  addForReceipt(node: SimulatedNode, job: Job, token: string): Promise<Buffer> {
    const headers = Buffer.from(JSON.stringify({ '##once': token, '##trace_id': '1' }))
    return new Promise((resolve, reject) => {
      node
        .connect({ onResponse: resolve, onClosed: () => reject(new Error('closed')) })
        .send(`PUB_EXT ${TOPIC}\n`, withHeaders(headers, Buffer.from(JSON.stringify(job))))
    })
  }

  replace(node: SimulatedNode, job: Job, query = ''): Promise<Response> {
    const body = JSON.stringify({ body: JSON.stringify(job) })
    return this.request(
      node,
      'POST /message/replace',
      `publish_id=${job.id}&token=${job.name}${query}`,
      body,
    )
  }

  find(node: SimulatedNode, id: string): Promise<Response> {
    return this.request(node, 'GET /message', `publish_id=${id}&cluster=true`)
  }

  cancel(node: SimulatedNode, id: string): Promise<Response> {
    return this.request(node, 'POST /message/cancel', `publish_id=${id}&cluster=true`)
  }

  /** The status is 0 if the node ends first. */
  request(node: SimulatedNode, route: string, query: string, body?: string): Promise<Response> {
    for (const one of this.cluster.listening)
      if (!this.#apis.has(one)) this.#apis.set(one, new SimulatedApi(one))
    const [method, path] = route.split(' ')
    return new Promise((resolve, reject) => {
      const connection = node.connect({ onClosed: () => resolve({ status: 0 }) })
      this.#apis
        .get(node)!
        .request(method!, `${path}?topic=${TOPIC}&${query}`, body)
        .then(({ status, text }) => resolve({ ...JSON.parse(text || '{}'), status }))
        .catch(reject)
        .finally(() => connection.destroy())
    })
  }

  /** Starts a worker, whose jobs run until {@link finishRunning}. */
  work(node = this.cluster.listening[0]!): void {
    const connection = node.connect({
      onMessage: (id, body) => {
        this.delivered.push(JSON.parse(body) as Job)
        this.#finishers.push(() => connection.send(`FIN ${id}\n`))
      },
      onClosed: () => undefined,
    })
    connection.send('IDENTIFY\n', JSON.stringify({ msg_timeout: 600_000 }))
    connection.send(`SUB ${TOPIC} ${CHANNEL}\nRDY 500\n`)
  }

  /** The jobs that the worker has not finished. They are the latest deliveries. */
  get running(): Job[] {
    return this.delivered.slice(this.delivered.length - this.#finishers.length)
  }

  finishRunning(): void {
    for (const finish of this.#finishers.splice(0)) finish()
  }

  /** Finishes jobs until no more come. Resolves to the names of all that were delivered. */
  async drain(): Promise<string[]> {
    do this.finishRunning()
    while (await this.cluster.timeline.until(() => this.#finishers.length > 0, 6_000))
    return this.delivered.map(({ name }) => name)
  }
}
