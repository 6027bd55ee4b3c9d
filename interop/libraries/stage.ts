// What a scenario works with: a topic of its own, and one of the libraries.

import type { TestContext } from 'node:test'

import type { DaemonProcess, NsqdProcess, TempFolder } from '@tsq/testing'
import { Queue } from 'tsq'

import { Caller, type DriverConfig, type TestJob, WorkerProcess } from './driver.ts'
import { FaultyProxy } from './proxy.ts'

export type Scenarios = Readonly<Record<string, (stage: Stage) => Promise<void>>>

/** For scenarios that wait for a lease or a timeout. */
export const SHORT_LEASE_MS = 5_000

/** What all scenarios share. */
export interface Servers {
  readonly folder: TempFolder
  readonly nsqd: NsqdProcess
  /** Knows nothing of the first. */
  readonly other: NsqdProcess
  /** Requires TLS, a client certificate and a login, which are in `login`. */
  readonly secured: NsqdProcess
  readonly login: DriverConfig
  /** These two are only wrong addresses to give. */
  readonly lookupd: DaemonProcess
  readonly webUi: DaemonProcess
}

export class Stage {
  readonly servers: Servers
  readonly nsqd: NsqdProcess
  readonly topic: string
  readonly url: string
  readonly #t: TestContext
  readonly #driver: readonly string[]
  #workers = 0

  constructor(t: TestContext, servers: Servers, driver: readonly string[]) {
    this.servers = servers
    this.nsqd = servers.nsqd
    this.topic = this.nsqd.uniqueTopicName()
    this.url = `http://${this.nsqd.httpAddress}`
    this.#t = t
    this.#driver = driver
  }

  caller(config: DriverConfig = {}): Caller {
    return this.#own(new Caller(this.#command(config)))
  }

  worker(config: DriverConfig = {}): WorkerProcess {
    const file = this.servers.folder.at(`${this.topic}-${++this.#workers}`)
    return this.#own(new WorkerProcess(this.#command({ concurrency: 1, ...config }), file))
  }

  /** The same queue in Node. */
  queue(): Queue<TestJob> {
    const queue = new Queue<TestJob>(this.topic, { connection: this.nsqd.httpAddress })
    this.#t.after(() => queue.close())
    return queue
  }

  async proxy(): Promise<FaultyProxy> {
    return this.#own(await FaultyProxy.start(this.url))
  }

  /** How many jobs are waiting, are in flight, and have timed out. */
  async counts(): Promise<number[]> {
    const stats = (await this.nsqd.channel(this.topic, 'workers'))!
    return [stats.depth, stats.in_flight_count, stats.timeout_count]
  }

  #command(config: DriverConfig): string[] {
    return [...this.#driver, JSON.stringify({ urls: [this.url], topic: this.topic, ...config })]
  }

  #own<Resource extends Disposable>(resource: Resource): Resource {
    this.#t.after(() => resource[Symbol.dispose]())
    return resource
  }
}

/** The values of some fields, for one comparison. */
export function pick(from: object | null | undefined, ...names: string[]): unknown[] {
  return names.map((name) => (from as Record<string, unknown> | undefined)?.[name])
}
