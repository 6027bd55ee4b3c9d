import {
  Broker,
  type Clock,
  MemoryFiles,
  SILENT_LOGGER,
  TimeSlicer,
  writeNanoseconds,
} from '@tsq/broker'
import { callRoute, createLogger, type HttpResponse, type Route, withDefaults } from '@tsq/daemon'

import { embeddedRoutes } from '../../src/embedded/admin-api.ts'
import { type NsqdOptions, nsqdOptions, nsqdRules } from '../../src/options/options.ts'
import { askOwnSchedules } from '../../src/jobs/cluster/own-schedule-calls.ts'
import { Watchers } from '../../src/jobs/watching/watchers.ts'
import { ScheduleService } from '../../src/schedules/service.ts'
import { type Sessions, sessionsFor } from '../../src/session/sessions.ts'
import type { Transport } from '../../src/session/transport.ts'

const DATA_PATH = '/data'
const DEFAULTS = withDefaults(nsqdOptions, { ackAfter: 'write' }, nsqdRules)
const SILENT = createLogger({ level: 'fatal', prefix: '' })

export type MemoryClock = Pick<Clock, 'now' | 'wallMs' | 'after'>

/** A real broker with real sessions, without ports or a disk, on the caller's clock. */
export class MemoryNsqd {
  readonly #options: NsqdOptions
  readonly #time: MemoryClock
  #files: MemoryFiles
  #process: { broker: Broker; sessions: Sessions; routes?: Route[] } | undefined

  constructor(options: Partial<NsqdOptions>, time: MemoryClock) {
    this.#options = { ...DEFAULTS, ...options, dataPath: DATA_PATH }
    this.#time = time
    this.#files = new MemoryFiles({ soon: (run) => void time.after(0, run) })
    this.#files.makeFolder(DATA_PATH)
  }

  /** Undefined while it is not running. */
  get broker(): Broker | undefined {
    return this.#process?.broker
  }

  get isListening(): boolean {
    return this.broker?.isStopping === false
  }

  start(random: () => number): Broker {
    const options = this.#options
    const time = this.#time
    const after: Clock['after'] = (ms, run) => time.after(ms, () => this.broker === broker && run())
    const clock: Clock = {
      now: () => time.now(),
      wallMs: () => time.wallMs(),
      stamp: (target) => writeNanoseconds(time.wallMs(), target),
      after,
      soon: (run) => void after(0, run),
    }
    const broker: Broker = new Broker(
      { ...options, prefersNear: false },
      { files: this.#files, clock, random, logger: SILENT_LOGGER },
    )
    const sessions = sessionsFor(broker, { options, logger: SILENT, clock })
    this.#process = { broker, sessions }
    return broker
  }

  accept(transport: Transport): void {
    this.#process!.sessions.open(transport)
  }

  /** Runs a request of the HTTP API that an embedded broker has. */
  request(method: string, target: string, body?: string): Promise<HttpResponse> {
    const { broker, sessions } = this.#process!
    const options = this.#options
    const context = { options, broker, files: this.#files, configured: new Map(), address: String }
    const schedules: ScheduleService = new ScheduleService({
      ...context,
      ask: (call) =>
        askOwnSchedules(
          { broker, schedules, slicer: new TimeSlicer(broker.clock) },
          undefined,
          call,
        ),
    })
    const routes = (this.#process!.routes ??= embeddedRoutes(
      broker,
      options,
      sessions,
      schedules,
      new Watchers(broker.clock),
      DATA_PATH,
      new Date(0),
    ))
    return callRoute(routes, method, target, body)
  }

  /** Like SIGTERM, without a wait for running handlers. */
  async stop(): Promise<void> {
    const { broker, sessions } = this.#process!
    broker.isStopping = true
    broker.turn.run()
    await sessions.close()
    await broker.close()
    this.kill()
  }

  /** Like SIGKILL. The caller closes the connections. */
  kill(): void {
    this.#process = undefined
    this.#files = this.#files.afterKill()
  }
}
