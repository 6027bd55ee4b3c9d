// What a row works with: servers of its own, and a queue for each language.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'

import { NatsCluster, NsqdProcess, TempFolder, until } from '@tsq/testing'
import { type FoundJob, Queue, type QueueOptions } from 'tsq'

import { buildNatsServer } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'
import {
  buildDriver,
  type DriverConfig,
  LANGUAGES,
  type TestJob,
  WorkerProcess,
} from '../driver.ts'

/** Rows run with the default lease times, of which some need several. */
export const VERY_PATIENT = { timeoutMs: 240_000, everyMs: 200 }
export const NODE_DRIVER = [
  process.execPath,
  fileURLToPath(new URL('node-driver.js', import.meta.url)),
]

export interface Case {
  /** The first cell of the rows in the manual that it checks. */
  readonly rows: readonly string[]
  readonly title: string
  /** Whether it waits for no lease, and so runs in every CI run. */
  readonly isQuick?: true
  readonly isCluster?: true
  readonly options?: QueueOptions<TestJob>
  /** Runs for all languages at the same time. */
  play(life: Life): Promise<void>
}

interface Shared {
  readonly folder: TempFolder
  readonly nodes: readonly NsqdProcess[]
  /** How long the last node took to start, which is many seconds on a busy machine. */
  startMs: number
  /** Runs in reverse order when the case ends. */
  readonly cleanup: (() => unknown)[]
  /** Runs the action once, when every language has called this. A case may use it once. */
  together(action: () => Promise<void>): Promise<void>
}

/** One language's part in a case. Unless the case says otherwise, a job has one attempt. */
export class Life {
  readonly queue: Queue<TestJob>
  readonly nsqd: NsqdProcess
  readonly shared: Shared
  readonly #driver: readonly string[]

  constructor(shared: Shared, language: string, driver: readonly string[], { options }: Case) {
    this.shared = shared
    this.nsqd = shared.nodes[0]!
    this.#driver = driver
    const connection = { address: this.nsqd.httpAddress, tcpAddress: this.nsqd.tcpAddress }
    this.queue = new Queue<TestJob>(language, {
      connection,
      attempts: 1,
      retry: '10ms..10ms',
      keepFinished: '1h',
      ...options,
    })
    // It reports the outages that the cases cause.
    this.queue.on('error', () => {})
    shared.cleanup.push(() => this.queue.close())
  }

  /** The job's `to` is also its id and its name. */
  async add(job: TestJob): Promise<void> {
    await this.queue.add(job, { id: job.to, name: job.to })
  }

  /** All workers of a language share their output. */
  worker(config: DriverConfig = {}): WorkerProcess {
    const { httpAddress, tcpAddress } = this.nsqd
    const usual = {
      urls: [`http://${httpAddress}`],
      tcpAddress,
      topic: this.queue.name,
      concurrency: 1,
    }
    const command = [...this.#driver, JSON.stringify({ ...usual, ...config })]
    const worker = new WorkerProcess(command, this.shared.folder.at(this.queue.name))
    this.shared.cleanup.push(() => worker[Symbol.dispose]())
    return worker
  }

  /** Waits until a job has ended, and checks how. */
  async ends(id: string, state: 'finished' | 'dead', attempts = 1): Promise<FoundJob> {
    await until(`job ${id} has ended`, () => this.hasEnded(id), VERY_PATIENT)
    const job = (await this.queue.find(id))!
    assert.deepEqual([id, job.state, job.attempts], [id, state, attempts])
    return job
  }

  async hasEnded(id: string): Promise<boolean> {
    return ['finished', 'dead'].includes((await this.queue.find(id))!.state)
  }

  /** A way to nsqd that, while it is cut, closes every connection. */
  async link(): Promise<{ config: DriverConfig; setCut(isCut: boolean): void }> {
    const sockets = new Set<Socket>()
    let isCut = false
    const forward = async (port: number): Promise<string> => {
      const server = createServer((socket) => {
        sockets.add(socket)
        if (isCut) socket.destroy()
        else pipeline(socket, connect(port, '127.0.0.1'), socket, () => sockets.delete(socket))
      })
      await once(server.listen(0, '127.0.0.1'), 'listening')
      this.shared.cleanup.push(() => server.close())
      return `127.0.0.1:${(server.address() as AddressInfo).port}`
    }
    return {
      config: {
        urls: [`http://${await forward(this.nsqd.httpPort)}`],
        tcpAddress: await forward(this.nsqd.tcpPort),
      },
      setCut(value) {
        isCut = value
        for (const socket of sockets) socket.destroy()
      },
    }
  }
}

export async function playCases(t: TestContext, cases: readonly Case[]): Promise<void> {
  const built = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
  if (built === undefined) return
  const drivers = new Map<string, string[]>(LANGUAGES.map((language, i) => [language, built[i]!]))
  drivers.set('node', NODE_DRIVER)
  await Promise.all(cases.map((one) => t.test(one.title, () => playCase(one, drivers))))
}

async function playCase(one: Case, drivers: ReadonlyMap<string, string[]>): Promise<void> {
  using folder = new TempFolder('job-life')
  await using nats = one.isCluster && (await NatsCluster.start(await buildNatsServer()))
  const nodes: NsqdProcess[] = []
  const shared: Shared = { folder, nodes, startMs: 0, cleanup: [], together: barrier(drivers.size) }
  try {
    for (const id of nats ? [1, 2, 3] : [1]) {
      const flags = nats
        ? [`--node-id=${id}`, `--replicate-to=${nats.urls.join()}`, '--replicate-assume-synced']
        : []
      const beganMs = performance.now()
      const node = await NsqdProcess.start({ flags, keepsPorts: true, killsOnDispose: true })
      shared.startMs = performance.now() - beganMs
      shared.cleanup.push(() => node[Symbol.asyncDispose]())
      nodes.push(node)
      await until(
        'it is ready',
        async () => (await node.request('GET', '/ready')).status === 200,
        VERY_PATIENT,
      )
    }
    const plays = [...drivers].map(async ([language, driver]) => {
      const life = new Life(shared, language, driver, one)
      await life.queue.ready()
      await one.play(life).catch((cause: Error) => {
        throw new Error(`${language}: ${cause.message}`, { cause })
      })
    })
    await Promise.all(plays)
  } finally {
    while (shared.cleanup.length > 0) await shared.cleanup.pop()!()
  }
}

function barrier(count: number): Shared['together'] {
  const waiting: ((done: Promise<void>) => void)[] = []
  return (action) =>
    new Promise((resolve) => {
      if (waiting.push(resolve) < count) return
      const done = action()
      for (const release of waiting) release(done)
    })
}
