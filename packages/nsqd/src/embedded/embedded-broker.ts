import type { Duplex } from 'node:stream'
import { setImmediate } from 'node:timers/promises'

import { Broker, type LogFiles, MemoryFiles, TimeSlicer } from '@tsq/broker'
import {
  callRoute,
  createLogger,
  type DataPathLock,
  type HttpResponse,
  type Logger,
  makeFolder,
  memoryBytes,
  type Route,
  StartupError,
  withDefaults,
} from '@tsq/daemon'
import { guard, optionsOf, plainMs, RULES, type TemporalDuration } from '@tsq/protocol/calls'

import { jobSettingsOn } from '../declare/job-settings.ts'
import { Watchers } from '../jobs/watching/watchers.ts'
import { reportUnfinishedRestore } from '../offline/backup/staging.ts'
import { importAtStart } from '../offline/import/at-start.ts'
import { lockForWriting } from '../offline/owned-data-path.ts'
import { DiskSpace } from '../stats/disk-space.ts'
import { migrateChannel } from '../migrations/index.ts'
import { NodeFiles } from '../system/node-files.ts'
import { PinnedVolume } from '../system/pinned-volume.ts'
import { type NsqdOptions, nsqdOptions, nsqdRules } from '../options/options.ts'
import { type Configured, readConfigured, ScheduleService } from '../schedules/service.ts'
import { finishPublishes } from '../session/pending-publishes.ts'
import { type Sessions, sessionsFor } from '../session/sessions.ts'
import { stayAlive, SystemClock } from '../system/system-clock.ts'
import { StreamTransport } from '../tcp/stream-transport.ts'
import { openLoopback } from './loopback.ts'
import { MovableClock } from './movable-clock.ts'
import type { WorkSource } from './pending-work.ts'
import { refuseServerOptions, saveOptions } from './saved-options.ts'

/** The data path of an in-memory broker, in its simulated file system. */
const MEMORY_PATH = '/memory'
/** The interval of a timer that only keeps the process alive. */
const KEEP_ALIVE_MS = 2 ** 31 - 1

const invalid = (text: string): Error => new TypeError(text)

/**
 * An in-process nsqd without ports. Producers and consumers accept it instead of an address. Its data path has the same
 * format as nsqd's.
 */
export class EmbeddedBroker implements AsyncDisposable {
  static {
    guard<EmbeddedBroker, unknown>(this.prototype, {
      name: 'broker',
      methods: { start: 'internal', connect: 'internal', request: 'internal', close: [] },
      rejecting: ['close'],
      invalid,
    })
  }

  /** The broker's name in the client's events and errors. */
  readonly address: string
  readonly #broker: Broker
  readonly #sessions: Sessions
  readonly #schedules: ScheduleService
  /** On the real clock, since advance() would otherwise wait for each of their requests. */
  readonly #watchers = new Watchers(new SystemClock())
  readonly #lock: DataPathLock | undefined
  readonly #disk: DiskSpace | undefined
  readonly #graceMs: number
  readonly #startedAt = new Date()
  /** Admin requests in progress. */
  readonly #requests = new Set<Promise<unknown>>()
  readonly #options: NsqdOptions
  #routes: Route[] | undefined
  #closing: Promise<void> | undefined

  constructor(
    options: NsqdOptions,
    logger: Logger,
    context: {
      files: LogFiles
      volume?: PinnedVolume
      clock: SystemClock
      lock: DataPathLock | undefined
      configured: Configured
    },
  ) {
    const { files, volume, clock, lock, configured } = context
    this.address = lock === undefined ? 'broker in memory' : `broker at ${lock.path}`
    this.#lock = lock
    this.#options = options
    this.#graceMs = options.shutdownGraceMs
    this.#broker = new Broker(
      { ...options, prefersNear: false, hasLocalHolders: true, migrateChannel },
      {
        files,
        clock,
        random: Math.random,
        logger,
        memoryBytes: memoryBytes(),
        avoidsEarlierIds: true,
        isInMemory: files instanceof MemoryFiles,
      },
    )
    // advance() would wait for each of a connection's 2,880 heartbeats a day. To them, a jump looks like a stall.
    const real = new SystemClock()
    const heartbeatClock = { now: () => clock.now(), after: real.after.bind(real) }
    this.#sessions = sessionsFor(this.#broker, {
      options,
      logger,
      clock,
      heartbeatClock,
      prepareForJob: jobSettingsOn({ broker: this.#broker }),
    })
    const slicer = new TimeSlicer(this.#broker.clock)
    this.#schedules = new ScheduleService({
      options,
      broker: this.#broker,
      files,
      configured,
      address: () => this.address,
      ask: async (call) => {
        const { askOwnSchedules } = await import('../jobs/cluster/own-schedule-calls.ts')
        const host = { broker: this.#broker, schedules: this.#schedules, slicer }
        return askOwnSchedules(host, undefined, call)
      },
      maxSleepMs: clock instanceof MovableClock ? Infinity : undefined,
    })
    if (volume !== undefined) {
      this.#disk = new DiskSpace(options.dataPath)
      this.#disk.watch(volume, this.#broker)
    }
  }

  /** Starts the schedules. Closes the broker if that fails. */
  async start(): Promise<this> {
    try {
      await stayAlive(this.#schedules.start())
      return this
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** Opens a connection, as a client's socket would. The process stays alive until the broker's end has closed. */
  connect(): Duplex {
    if (this.#closing !== undefined) throw new Error(`the ${this.address} is closed`)
    const [clientEnd, serverEnd] = openLoopback()
    const alive = setInterval(() => undefined, KEEP_ALIVE_MS)
    serverEnd.once('close', () => clearInterval(alive))
    this.#sessions.open(new StreamTransport(serverEnd, undefined))
    return clientEnd
  }

  /** Runs a request of nsqd's HTTP API for Admin. */
  request(method: string, target: string, body?: string): Promise<HttpResponse> {
    if (this.#closing !== undefined) {
      const text = JSON.stringify({ message: 'EXITING', detail: `the ${this.address} is closed` })
      return Promise.resolve({ status: 503, text })
    }
    const response = stayAlive(this.#respond(method, target, body))
    this.#requests.add(response)
    return response.finally(() => this.#requests.delete(response))
  }

  async #respond(method: string, target: string, body: string | undefined): Promise<HttpResponse> {
    const { embeddedRoutes } = await import('./admin-api.ts')
    // As over a network, the event loop runs first. A program that polls would otherwise starve its consumers.
    await setImmediate()
    const dataPath = this.#lock?.path ?? MEMORY_PATH
    this.#routes ??= embeddedRoutes(
      this.#broker,
      this.#options,
      this.#sessions,
      this.#schedules,
      this.#watchers,
      dataPath,
      this.#startedAt,
    )
    return callRoute(this.#routes, method, target, body)
  }

  /** Answers pending commands, flushes everything to disk and releases the data path. Close producers and consumers first. */
  close(): Promise<void> {
    this.#closing ??= this.#shutDown()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    this.#watchers.close()
    if (this.#requests.size > 0) await Promise.allSettled(this.#requests)
    await stayAlive(this.#schedules.close())
    this.#broker.isStopping = true
    this.#broker.turn.run()
    const endMs = this.#broker.clock.now() + this.#graceMs
    await stayAlive(this.#sessions.close(finishPublishes(this.#broker, this.#sessions, endMs)))
    this.#disk?.close()
    await this.#broker.close()
    await this.#lock?.release()
  }
}

/** A broker for tests. It stores nothing on disk, and its clock can be advanced. */
export class InMemoryBroker extends EmbeddedBroker {
  static {
    guard<InMemoryBroker, EmbeddedBroker>(this.prototype, {
      name: 'broker',
      methods: { advance: ['ms', optionsOf({ waitMs: RULES.milliseconds })] },
      invalid,
    })
  }

  /** The clock that consumers use for backoff. */
  readonly clock: {
    now(): number
    wallMs(): number
    after(ms: number, run: () => void): { cancel(): void }
    waitFor(work: WorkSource): () => void
  }
  readonly #clock: MovableClock

  constructor(options: NsqdOptions, logger: Logger, configured: Configured) {
    const clock = new MovableClock()
    const files = new MemoryFiles(clock)
    files.makeFolder(MEMORY_PATH)
    super({ ...options, dataPath: MEMORY_PATH }, logger, {
      files,
      clock,
      lock: undefined,
      configured,
    })
    this.#clock = clock
    this.clock = {
      now: () => clock.now(),
      wallMs: () => clock.wallMs(),
      after: (ms, run) => ({ cancel: clock.after(ms, run) }),
      waitFor: (work) => clock.work.add(work),
    }
  }

  /**
   * Advances the clock by `ms` at once: deferred messages and schedules become due, unanswered messages time out, and backoff ends.
   * Resolves once handlers have received the resulting messages.
   *
   * @throws {RangeError} unless `ms` is a finite number, 0 or more.
   */
  async advance(
    ms: number | TemporalDuration,
    options?: { readonly waitMs?: number | TemporalDuration | undefined },
  ): Promise<void> {
    await this.#clock.advance(
      plainMs('ms', ms, invalid),
      plainMs('waitMs', options?.waitMs, invalid),
    )
  }
}

/** @throws {StartupError} if the data path is unusable, or locked by an nsqd or another program. */
export async function openDurable(given: Partial<NsqdOptions>): Promise<EmbeddedBroker> {
  const { dataPath = '' } = given
  if (dataPath === '') throw new StartupError('a broker needs a dataPath, or inMemory: true')
  const options = withDefaults(nsqdOptions, given, nsqdRules)
  refuseServerOptions(given)
  const logger = problemLogger()
  const configured = await readConfigured(options, logger)
  makeFolder(dataPath)
  const lock = await lockForWriting(dataPath)
  let broker: EmbeddedBroker
  try {
    reportUnfinishedRestore(lock.path, logger)
    await importAtStart(lock, options, logger)
    saveOptions(lock.path, given, logger)
    const volume = new PinnedVolume(lock.path)
    const files = new NodeFiles(volume)
    const context = { files, volume, clock: new SystemClock(), lock, configured }
    broker = new EmbeddedBroker({ ...options, dataPath: lock.path }, logger, context)
    lock.ignoreInGit()
  } catch (error) {
    await lock.release()
    throw error
  }
  return broker.start()
}

export async function openInMemory(given: Partial<NsqdOptions>): Promise<InMemoryBroker> {
  // Files in memory have nothing to sync.
  const ackAfter = given.ackAfter ?? 'write'
  const options = withDefaults(nsqdOptions, { ...given, ackAfter }, nsqdRules)
  refuseServerOptions(given)
  const logger = problemLogger()
  return new InMemoryBroker(options, logger, await readConfigured(options, logger)).start()
}

/** Logs only errors, such as damaged files, to standard error. */
function problemLogger(): Logger {
  return createLogger({ level: 'error', prefix: '[tsq] ' })
}
