// Nodes on the simulated NATS, each behind a real HTTP port. Their time passes only while a request
// is being served, or when the test lets it.

import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'

import { BackupTool } from '@tsq/cluster/testing'
import { SimulatedApi, SimulatedCluster } from '@tsq/nsqd/testing'
import { SEED } from '@tsq/testing'

import { coverageNotes } from '../../src/backup/coverage.ts'
import { type Mode, type Node, World } from './world.ts'

const SETTLE_MS = 8_000
const REQUEST_MS = 120_000

type Process = ReturnType<SimulatedCluster['add']>

interface NatsNode extends Node {
  readonly process: Process
  readonly api: SimulatedApi
}

export class NatsWorld extends World {
  readonly nodes: NatsNode[] = []
  readonly #servers: Server[] = []
  #cluster = newCluster()
  /** The timeline can be advanced by only one caller at a time. */
  #queue: Promise<unknown> = Promise.resolve()

  /** @param isReleased whether the nodes play 0.9.0, until they are restarted. */
  static async start(t: TestContext, mode: Mode, isReleased = false): Promise<NatsWorld> {
    const world = new NatsWorld(mode)
    t.after(() => {
      for (const server of world.#servers) server.close().closeAllConnections()
    })
    await world.add(isReleased)
    await world.add(isReleased)
    return world
  }

  protected get flags(): string[] {
    const addresses = this.running.map(({ address }) => address)
    return [`--nsqd-http-address=${addresses.join()}`, '--whole-cluster']
  }

  async add(isReleased = false): Promise<void> {
    this.nodes.push(await this.#serve(this.#cluster.add(undefined, undefined, { isReleased })))
  }

  async stop({ api }: NatsNode): Promise<void> {
    await this.#wait(() => api.stop())
    await this.#cluster.timeline.pass(5_000)
  }

  async kill({ process }: NatsNode): Promise<void> {
    process.kill()
    await this.#cluster.timeline.pass(5_000)
  }

  async restart(node: NatsNode): Promise<void> {
    this.nodes[this.nodes.indexOf(node)] = await this.#serve(this.#cluster.restart(node.process))
  }

  settle(ms = SETTLE_MS): Promise<void> {
    return this.#cluster.timeline.pass(ms)
  }

  /** The cluster's backup alone. That of a data path is the same as without NATS. */
  async backUpAndRestore(): Promise<string> {
    const { file, report } = await this.#wait(() => new BackupTool(this.#cluster.nats).backUp())
    const notes = await coverageNotes({ lookupds: [], nsqdSecretFile: '', nsqdCaFile: '' }, report)
    const { now } = this.#cluster.timeline
    this.#cluster = newCluster()
    this.#cluster.timeline.advance(now)
    const restored = await this.#wait(() => new BackupTool(this.#cluster.nats).restore(file))
    this.nodes.length = 0
    await this.add()
    await this.add()
    return [...notes, ...restored.notes].join('\n')
  }

  #wait<T>(start: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(async () => {
      let isDone = false
      const work = start()
      const end = (): boolean => (isDone = true)
      work.then(end, end)
      if (!(await this.#cluster.timeline.until(() => isDone, REQUEST_MS, 5)))
        throw new Error('it never finished')
      return work
    })
    this.#queue = result.catch(() => undefined)
    return result
  }

  async #serve(process: Process): Promise<NatsNode> {
    const api = new SimulatedApi(process)
    const server = createServer((request, response) => {
      void text(request)
        .then((body) => this.#wait(() => api.request(request.method!, request.url!, body)))
        .catch(({ stack }: Error) => ({ status: 500, text: String(stack) }))
        .then((reply) => response.writeHead(reply.status).end(reply.text))
    })
    this.#servers.push(server)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    await this.settle()
    return {
      process,
      api,
      address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
      log: process.notes,
      get isRunning() {
        return process.isListening
      },
    }
  }
}

function newCluster(): SimulatedCluster {
  const cluster = new SimulatedCluster(SEED)
  cluster.hasSchedules = true
  return cluster
}
