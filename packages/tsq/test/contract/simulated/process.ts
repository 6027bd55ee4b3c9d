// Extends the client simulation's process with what `Admin`, the relay and an embedded broker need:
// HTTP, and the timers that return promises.

import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'

import { HttpClient, untilAborted } from '@tsq/daemon'
import { SimulatedCluster, type SimulatedMachine } from '@tsq/nsqd/testing'
import { START_WALL_MS } from '@tsq/testing/simulation'

import { EventLoop, replace } from '../../simulation/event-loop.ts'
import { Network } from '../../simulation/network.ts'
import { trace } from '../queue-calls.ts'

const LIMIT_MS = 3_600_000

export class Process {
  readonly cluster: SimulatedCluster
  readonly loop: EventLoop
  readonly network: Network
  /** By host, the machine that gets its next HTTP request. Other hosts are dialled on the network. */
  readonly http = new Map<string, () => SimulatedMachine>()
  /** Restores what was replaced for this run. */
  readonly cleanup: (() => void)[] = []

  constructor(seed: number) {
    this.cluster = new SimulatedCluster(seed)
    this.cluster.hasSchedules = true
    this.loop = new EventLoop(this.cluster.timeline)
    this.loop.wallMs = () => START_WALL_MS + Math.floor(this.loop.now())
    this.network = new Network(this.loop, 1)
  }

  /** Lets simulated time pass until the work is done. Rejects if a node reports a defect. */
  async run<T>(start: () => Promise<T>): Promise<T> {
    const { loop, network, cluster, cleanup } = this
    loop.install(cleanup)
    network.install(cleanup)
    replace(cleanup, Math, 'random', () => cluster.random.next())
    replace(cleanup, process, 'emitWarning', trace)
    this.#installTimers()
    this.#installHttp()
    try {
      let hasEnded = false
      const work = start()
      const end = (): boolean => (hasEnded = true)
      work.then(end, end)
      if (!(await loop.runUntil(() => hasEnded, LIMIT_MS))) throw new Error('a call never ended')
      const [defect] = cluster.history.violations
      if (defect !== undefined) throw new Error(defect)
      return await work
    } finally {
      for (const restore of cleanup.toReversed()) restore()
      syncBuiltinESMExports()
    }
  }

  #installTimers(): void {
    const { loop, cleanup } = this
    const sleep = (ms: number, _: unknown, options?: { signal?: AbortSignal }): Promise<void> =>
      options?.signal ? untilAborted(loop.sleep(ms), options.signal) : loop.sleep(ms)
    replace(cleanup, timers, 'setTimeout', sleep)
    replace(cleanup, timers, 'setImmediate', () => loop.sleep(0))
    syncBuiltinESMExports()
    replace(cleanup, AbortSignal, 'timeout', (ms: number) => {
      const controller = new AbortController()
      loop.after(ms, () => controller.abort(new DOMException('timed out', 'TimeoutError')), 'timer')
      return controller.signal
    })
  }

  #installHttp(): void {
    type Request = HttpClient['requestBytes']
    const { loop, http } = this
    const dial: Request = Reflect.get(HttpClient.prototype, 'requestBytes')
    const requestBytes: Request = async function (this: HttpClient, url, query) {
      const machine = http.get(url.hostname)?.()
      if (machine === undefined) return dial.call(this, url, query)
      await loop.sleep(1)
      if (!machine.isListening) {
        const error = new Error(`connect ECONNREFUSED ${url.host}`)
        throw Object.assign(error, { code: 'ECONNREFUSED', syscall: 'connect' })
      }
      const body = Buffer.from(query.body ?? '').toString()
      const response = machine.request(query.method, url.pathname + url.search, body)
      const { status, text } = await untilAborted(response, AbortSignal.timeout(10_000))
      trace(`${query.method} ${url.href} at ${machine.host}: ${status} ${text.slice(0, 300)}`)
      await loop.sleep(1)
      return { status, contentType: 'application/json', challenge: '', bytes: Buffer.from(text) }
    }
    replace(this.cleanup, HttpClient.prototype, 'requestBytes', requestBytes)
  }
}
