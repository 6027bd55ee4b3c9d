// A cluster of 0.9.0 with data in every stored form, and the application of 0.9.0 that uses it.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

import { NsqdProcess } from '@tsq/testing'
import { ReplicatedCluster, type ReplicatedNode } from '@tsq/testing/cluster'

import {
  addFinished,
  addPending,
  addSteps,
  CHANNEL,
  isOrdered,
  type Library,
  openQueue,
  type Queue,
  queuesOf,
  Worker,
} from './jobs.ts'
import { CHANNELS, consume, createTopic, ORDERED, publishTo } from './topics.ts'
import { Workload } from './workload.ts'

/** The log of a queue whose jobs are in its partitions. */
export const PARTITIONS = 'partitions'
const FORMS = ['unpartitioned', 'six', 'independent']
const UNPARTITIONED = { partitions: 0 }

export interface SiteOptions {
  /** A built checkout of 0.9.0. */
  readonly older: string
  readonly natsServer: string
  /** Holds the logs and disks. */
  readonly folder: string
  readonly log: (text: string) => void
}

export interface Jobs {
  readonly workload: Workload
  readonly worker: Worker
  /** The names of the logs that got jobs. */
  readonly logs: string[]
}

export class Site implements AsyncDisposable {
  readonly options: SiteOptions
  readonly cluster: ReplicatedCluster
  /** They have no replication, and share the queues of the form `independent`. */
  readonly independent: NsqdProcess[] = []
  readonly topics = [
    new Workload('ordered', CHANNELS, true),
    new Workload('plain', CHANNELS, false),
  ]
  readonly queues = new Map(FORMS.flatMap(queuesOf).map((name) => [name, jobsOf(name)]))
  /** The logs whose writers have stopped. */
  readonly #stopped = new Set<string>()
  readonly #library: Library
  readonly #resources = new AsyncDisposableStack()

  static async start(options: SiteOptions): Promise<Site> {
    const { older, natsServer, folder } = options
    const entry = pathToFileURL(join(older, 'packages/tsq/dist/src/index.js'))
    const library = (await import(entry.href)) as Library
    const cluster = await ReplicatedCluster.start({
      natsServer,
      command: commandOf(older, 'nsqd'),
      logFolder: folder,
      dataFolder: folder,
    })
    return new Site(options, cluster, library)
  }

  private constructor(options: SiteOptions, cluster: ReplicatedCluster, library: Library) {
    this.options = options
    this.cluster = this.#resources.use(cluster)
    this.#library = library
  }

  get workloads(): Workload[] {
    return [...this.topics, ...this.queues.values().map(({ workload }) => workload)]
  }

  /** Stores every form, and starts the load. The cluster then has five nodes. */
  async fill(): Promise<void> {
    const { cluster } = this
    const command = commandOf(this.options.older, 'nsqd')
    for (const _ of [4, 5]) await cluster.addNode({ command })
    for (const workload of this.topics) {
      const { name } = workload
      for (const node of cluster.nodes)
        await createTopic(node, name, name === 'plain' ? {} : ORDERED)
      for (const node of cluster.nodes) publishTo(node, workload)
      this.#resources.use(consume(cluster, name, 'live', workload))
    }
    const discovery = cluster.lookupd.httpAddress
    for (const name of queuesOf('unpartitioned')) {
      this.queues.get(name)!.worker.work(this.#open(name, discovery))
      for (const node of cluster.nodes) {
        const queue = this.#open(name, node.httpAddress)
        await addFinished(queue, node.name)
        await this.#addJobs(queue, node.name)
      }
    }
    for (const name of queuesOf('six')) {
      const queue = this.#open(name, discovery)
      this.queues.get(name)!.worker.work(queue)
      await addFinished(queue, PARTITIONS)
      await this.#addJobs(queue, PARTITIONS)
      assert.equal((await cluster.leaders(name)).length, 6)
    }
    await this.#fillIndependent(command)
    await this.flows()
    for (const node of cluster.nodes) {
      const channel = await node.channel('unpartitioned', CHANNEL)
      assert.ok(channel!.depth > 0 && channel!.deferred_count > 0, `${node.name} has its own jobs`)
    }
  }

  /** Their worker has stopped, so that all jobs but the finished one wait. */
  async #fillIndependent(command: readonly string[]): Promise<void> {
    const { folder } = this.options
    for (const id of [6, 7]) {
      const name = `independent-${id}`
      const options = { name, command, flags: [`--node-id=${id}`], logFolder: folder }
      const node = await NsqdProcess.start({ ...options, dataPath: join(folder, name) })
      this.independent.push(this.#resources.use(node))
      for (const queueName of queuesOf('independent')) {
        const queue = this.#open(queueName, node.httpAddress)
        const worker = this.queues.get(queueName)!.worker.work(queue)
        await addFinished(queue, name)
        await worker.close()
        await this.#addJobs(queue, name)
      }
    }
  }

  async #addJobs(queue: Queue, log: string): Promise<void> {
    const { workload, logs } = this.queues.get(queue.name)!
    await addPending(queue, log)
    addSteps(queue, workload, log)
    logs.push(log)
  }

  #open(name: string, connection: string): Queue {
    const settings = name.startsWith('unpartitioned') ? UNPARTITIONED : {}
    return this.#resources.use(openQueue(this.#library, name, connection, settings))
  }

  /** Waits until every writer has had new acknowledgements. */
  async flows(): Promise<void> {
    for (const workload of this.workloads) await workload.flows(this.cluster, [...this.#stopped])
  }

  /** Stops the writers of a node that is about to go. */
  async stopWriting({ name }: NsqdProcess): Promise<void> {
    this.#stopped.add(name)
    await Promise.all(this.workloads.map((workload) => workload.stop(name)))
  }

  /** Lets the stopped writers go on with their keys, on another node. */
  resumeWriting(node: ReplicatedNode): void {
    for (const log of this.#stopped) {
      const form = log.startsWith('independent') ? 'independent' : 'unpartitioned'
      for (const name of queuesOf(form))
        addSteps(this.#open(name, node.httpAddress), this.queues.get(name)!.workload, log)
      if (form === 'unpartitioned') for (const topic of this.topics) publishTo(node, topic, log)
    }
    this.#stopped.clear()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { worker } of this.queues.values()) worker.release()
    await Promise.all(this.workloads.map((workload) => workload.stop()))
    await this.#resources.disposeAsync()
  }
}

function jobsOf(name: string): Jobs {
  const workload = new Workload(name, [CHANNEL], isOrdered(name))
  return { workload, worker: new Worker(workload), logs: [] }
}

export function commandOf(checkout: string, program: 'nsqd' | 'tsq'): string[] {
  return [process.execPath, join(checkout, 'packages', 'tsq', 'bin', `${program}.js`)]
}
