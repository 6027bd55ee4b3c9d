import path from 'node:path'

import { type Broker, type LogFiles, type Logger, SCHEDULES_FOLDER } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'
import type { Definition } from '@tsq/cluster/catalog'
import { withTimeout } from '@tsq/daemon'

import type { NsqdOptions } from '../options/options.ts'
import { declaredIn } from './declared/names.ts'
import type { ScheduleDirectory } from './directory.ts'
import type { OpenContext, OpenSchedules } from './open.ts'
import type { FailingQueue, QueueSchedules } from './queue/queue-schedules.ts'

/** Well below the time after which a run counts as missed. */
const MAX_SLEEP_MS = 15_000
/** How long a shutdown waits for runs in progress. The next owner settles the others. */
const CLOSE_MS = 2_000

export type Configured = ReadonlyMap<string, Definition>

export interface ServiceContext {
  readonly options: Pick<NsqdOptions, 'dataPath' | 'maxMsgSize'>
  readonly broker: Broker
  readonly files: LogFiles
  readonly configured: Configured
  readonly address: () => string
  readonly replication?: Replication | undefined
  readonly ask: OpenContext['ask']
  /** For a clock whose timers follow its wall time. */
  readonly maxSleepMs?: number | undefined
}

/** Validates the `[[schedules]]` tables. @throws {StartupError} */
export async function readConfigured(options: NsqdOptions, logger: Logger): Promise<Configured> {
  if (options.schedules.length === 0) return new Map()
  return (await import('./configured.ts')).configuredSchedules(options, logger)
}

/** A node's schedules. Without replication their code is loaded only if there are some, or on the first request. */
export class ScheduleService {
  readonly #context: OpenContext
  readonly #replication: Replication | undefined
  readonly #stopping = new AbortController()
  #opening: Promise<OpenSchedules> | undefined
  #opened: OpenSchedules | undefined
  #loadingShared: Promise<void> | undefined
  #queues: QueueSchedules | undefined
  #loadingQueues: Promise<QueueSchedules> | undefined

  constructor({ options, maxSleepMs = MAX_SLEEP_MS, ...context }: ServiceContext) {
    const folder = path.join(options.dataPath, SCHEDULES_FOLDER)
    const { signal } = this.#stopping
    this.#context = { ...context, folder, signal, maxSleepMs, maxMsgSize: options.maxMsgSize }
    this.#replication = context.replication
  }

  /** Undefined until they are open. */
  get current(): ScheduleDirectory | undefined {
    return this.#opened?.schedules
  }

  /** The schedules that end with this node. Those of a replicated cluster do not. */
  get localNames(): string[] {
    const { current } = this
    if (current === undefined || current.isShared) return []
    return [...current.owned()].flatMap((one) => one?.entry.name ?? []).toSorted()
  }

  /** The queues with a schedule of their own that cannot run now. */
  get failingQueues(): FailingQueue[] {
    return this.#queues?.failing ?? []
  }

  /** The schedules that queues store in their logs. Their code is loaded with the first. */
  ofQueues(): QueueSchedules | Promise<QueueSchedules> {
    return this.#queues ?? (this.#loadingQueues ??= this.#loadQueues())
  }

  async #loadQueues(): Promise<QueueSchedules> {
    const { QueueSchedules } = await import('./queue/queue-schedules.ts')
    const queues = new QueueSchedules(this.#context)
    if (this.#stopping.signal.aborted) queues.stop()
    return (this.#queues = queues)
  }

  /** @throws file system errors. */
  async start(): Promise<void> {
    const { broker, files, folder, configured } = this.#context
    // A replicated node may get a partition with schedules at any time.
    const hasSome = broker.list().some(({ own }) => own.schedules !== undefined)
    if (hasSome || this.#replication !== undefined) await this.ofQueues()
    if (this.#replication === undefined) {
      const isDeclared = broker
        .list()
        .flatMap(declaredIn)
        .some(({ names }) => names.size > 0)
      if (configured.size > 0 || isDeclared || files.list(folder).length > 0) await this.open()
      return
    }
    await this.#loadShared(this.#replication)
  }

  /** A request may come first, since nsqd listens before it starts the schedules. */
  #loadShared(replication: Replication): Promise<void> {
    this.#loadingShared ??= this.#openWith(replication)
    return this.#loadingShared
  }

  async #openWith(replication: Replication): Promise<void> {
    const { openShared } = await import('./open.ts')
    replication.whenOpen((coordinator) => {
      if (!this.#stopping.signal.aborted) {
        this.#opened = openShared(this.#context, coordinator)
      }
    })
  }

  /** @throws if they are not available now. */
  async open(): Promise<ScheduleDirectory> {
    if (this.#replication !== undefined) await this.#loadShared(this.#replication)
    this.#stopping.signal.throwIfAborted()
    if (this.#opened !== undefined) return this.#opened.schedules
    if (this.#replication !== undefined) throw new Error('this nsqd has not reached NATS yet')
    this.#opening ??= import('./open.ts').then(({ openLocal }) => openLocal(this.#context))
    try {
      this.#opened = await this.#opening
      return this.#opened.schedules
    } finally {
      this.#opening = undefined
    }
  }

  async close(): Promise<void> {
    this.#stopping.abort(new Error('nsqd is shutting down'))
    this.#queues?.stop()
    const opened = this.#opened ?? (await this.#opening?.catch(() => undefined))
    if (opened === undefined) return
    if (this.#replication === undefined) await opened.close()
    else await withTimeout(this.#context.broker.clock, CLOSE_MS, opened.close(), () => undefined)
  }
}
