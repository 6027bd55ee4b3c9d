import type { Ended } from '../daemons/daemon-process.ts'
import { type NsqdOptions, NsqdProcess } from '../daemons/nsqd-process.ts'
import type { HttpResponse } from '../daemons/send-http.ts'
import { commandFor, processArguments } from '../daemons/start.ts'
import type { TopicStats } from '../daemons/stats.ts'

const REQUEST_TIMEOUT_MS = 60_000
/** Statistics are polled, so a node that is cut off must not hold up the next poll for long. */
const STATS_TIMEOUT_MS = 5_000

/** The replication fields of `/stats` that tests read. */
export interface ReplicationStats {
  /** Its own stream, which only a data path of 0.9.0 has. */
  readonly home: string | null
  readonly state: string
  readonly without_copy_bytes: number
  /** The streams of other nodes that it has taken over. */
  readonly adopted: readonly {
    readonly home: string
    /** Its remaining messages; null until it is fully restored. */
    readonly message_count: number | null
  }[]
}

interface Stats {
  readonly topics: readonly TopicStats[]
  readonly replication: ReplicationStats
}

/** An nsqd of a `ReplicatedCluster`. It restarts on the same ports. */
export class ReplicatedNode extends NsqdProcess {
  /** How often it has been paused. */
  pauseCount = 0
  readonly #options: NsqdOptions
  #isPaused = false
  #isExitExpected = false

  constructor(options: NsqdOptions) {
    super(options)
    this.#options = options
  }

  /** Whether it has exited unasked, or with an error. */
  get hasCrashed(): boolean {
    return !this.isRunning && !this.wasKilled && !(this.#isExitExpected && this.exitCode === 0)
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Also waits until it has opened its replicated topics or stopped waiting for them, which `/stranded` does. */
  override async listening(): Promise<void> {
    await super.listening()
    await this.request('GET', '/stranded')
  }

  pause(): void {
    this.pauseCount += 1
    this.signal('SIGSTOP')
    this.#isPaused = true
  }

  resume(): void {
    this.signal('SIGCONT')
    this.#isPaused = false
  }

  /** Makes it hand over its work and exit, without waiting for the exit. */
  async drain(): Promise<void> {
    this.#isExitExpected = true
    await this.postOk('/drain')
  }

  override end(signal: 'SIGKILL' | 'SIGTERM'): Promise<Ended> {
    this.#isExitExpected = true
    return super.end(signal)
  }

  override async restart(command?: readonly string[]): Promise<void> {
    await super.restart(command)
    this.#isPaused = false
    this.#isExitExpected = false
  }

  /** Restarts it with another release's program, by default this checkout's. */
  async restartAs(command = commandFor('nsqd')): Promise<void> {
    const flags = [`--data-path=${this.dataPath}`, ...(this.#options.flags ?? [])]
    await this.restart(processArguments('nsqd', { ...this.#options, command, flags })[0])
  }

  /** Has a timeout by default, because a node may be paused or cut off. */
  override request(
    method: string,
    url: string,
    body: string | null = null,
    signal: AbortSignal | null = null,
  ): Promise<HttpResponse> {
    return super.request(method, url, body, signal ?? AbortSignal.timeout(REQUEST_TIMEOUT_MS))
  }

  /** @param query more parameters for `/stats`, such as `&topic=orders`. */
  async stats(query = ''): Promise<Stats> {
    const signal = AbortSignal.timeout(STATS_TIMEOUT_MS)
    return JSON.parse(
      await this.requestOk('GET', `/stats?format=json${query}`, null, signal),
    ) as Stats
  }

  /** Its replication state; undefined while it does not respond. */
  async replication(): Promise<ReplicationStats | undefined> {
    if (this.#isPaused) return undefined
    return (await this.stats().catch(() => undefined))?.replication
  }
}
