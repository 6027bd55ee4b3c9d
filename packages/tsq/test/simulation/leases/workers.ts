// A worker that holds leases. A deploy closes its consumer and starts another beside it.

import { Consumer } from '@tsq/client'

import { CHANNEL, TOPIC } from '../cluster.ts'
import type { SimulatedProcess } from '../process.ts'
import type { Jobs } from './jobs.ts'
import type { Servers } from './servers.ts'

export const READ_TIMEOUT_MS = 30_000
const TRACE = process.env['TSQ_TRACE'] === '1'

export class Worker {
  readonly route: number
  /** The consumers that are not closed yet, the newest last. */
  readonly consumers: Consumer[] = []
  /** Called when a closing consumer gives up responses that nsqd has not confirmed. */
  onGiveUp = (): void => {}
  readonly #process: SimulatedProcess
  readonly #servers: Servers
  readonly #jobs: Jobs

  constructor(process: SimulatedProcess, servers: Servers, jobs: Jobs, route: number) {
    this.route = route
    this.#process = process
    this.#servers = servers
    this.#jobs = jobs
    this.#start()
  }

  deploy(): void {
    this.close()
    this.#start()
  }

  close(): void {
    void this.consumers.at(-1)!.close()
  }

  #start(): void {
    const { random, history, loop } = this.#process
    const jobs = this.#jobs
    const limit = random.pick([1, 4, 8])
    const log = (text: string): void => void (TRACE && console.log(loop.now(), this.route, text))
    const consumer = new Consumer({
      topic: TOPIC,
      channel: CHANNEL,
      nsqd: this.#servers.addressesOn(this.route),
      leases: true,
      maxInFlight: limit,
      concurrency: limit,
      maxBackoffMs: 0,
      readTimeoutMs: READ_TIMEOUT_MS,
      heartbeatIntervalMs: READ_TIMEOUT_MS * 0.8,
      reconnectMaxMs: 2_000,
      readyCycleMs: 2_000,
      closeTimeoutMs: 2 * this.#servers.maxRunMs,
      logger: { debug: log, info: log, warn: log, error: log },
    })
    const own = new WeakSet<object>()
    consumer.on('handlerError', (error, message) => jobs.onHandlerError(error, message))
    consumer.on('error', ({ message }) => {
      log(message)
      if (message.includes('has confirmed the responses')) this.onGiveUp()
      const isLoss = message.includes('its lease had ended')
      history.check(!isLoss || !jobs.isExact, 'a planned event loses no lease', message)
    })
    consumer.on('close', () => {
      this.consumers.splice(this.consumers.indexOf(consumer), 1)
      const isIdle = jobs.active.every(({ message }) => !own.has(message))
      history.check(isIdle, 'close() waits for running handlers')
    })
    consumer.run((message) => {
      const running = jobs.active.filter((run) => own.has(run.message))
      history.check(!jobs.isExact || running.length < limit, 'concurrency is a limit')
      own.add(message)
      return jobs.handle(message)
    })
    this.consumers.push(consumer)
  }
}
