import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  checkHistory,
  commandFor,
  describeViolations,
  Random,
  type DeliveryCheck,
} from '@tsq/testing'
import { type Network, ReplicatedCluster } from '@tsq/testing/cluster'
import type { Programs } from './clients/programs.ts'
import { Load, type SlowHandlers } from './load.ts'

/** This checkout's nsqd, as the guide runs it. */
export const NSQD = [...commandFor('nsqd'), '--replicate-standby']

export interface ScenarioOptions {
  readonly name: string
  readonly network: Network
  readonly programs: Programs
  /** The program that the nodes start with. Defaults to {@link NSQD}. */
  readonly command?: readonly string[]
  readonly perSecond: number
  /** By default handlers take milliseconds. */
  readonly slowHandlers?: SlowHandlers
  readonly seed: number
  readonly log: (text: string) => void
  /** Keeps the logs and the history of a run that passes, too. */
  readonly keepsLogs?: boolean
}

/** A cluster and its clients. Unless `pass` is called, its logs and history are kept for debugging. */
export class Scenario implements AsyncDisposable {
  readonly cluster: ReplicatedCluster
  readonly random: Random
  /** One per client library. */
  readonly channels: readonly string[]
  readonly #options: ScenarioOptions
  readonly #folder: string
  readonly #startMs = performance.now()
  #load: Load | undefined
  #hasPassed = false

  static async start(options: ScenarioOptions): Promise<Scenario> {
    const { name, network, programs, command = NSQD } = options
    const folder = mkdtempSync(join(tmpdir(), `tsq-partitions-${name}-`))
    const cluster = await ReplicatedCluster.start({
      natsServer: programs.natsServer,
      network,
      command,
      logFolder: folder,
      dataFolder: folder,
    })
    return new Scenario(options, folder, cluster)
  }

  private constructor(options: ScenarioOptions, folder: string, cluster: ReplicatedCluster) {
    this.#options = options
    this.#folder = folder
    this.cluster = cluster
    this.random = new Random(options.seed)
    this.channels = Object.keys(options.programs.clients)
  }

  get load(): Load {
    if (this.#load === undefined) throw new Error('the load has not been started')
    return this.#load
  }

  /** Resolves when every client publishes to every node and consumes. */
  async startLoad(): Promise<void> {
    const { programs, perSecond, seed, slowHandlers } = this.#options
    const { cluster } = this
    // A generator of its own, or timing would decide which machines fail.
    const random = new Random(seed + 1)
    const { clients } = programs
    this.#load = new Load({
      cluster,
      clients,
      folder: this.#folder,
      perSecond,
      random,
      slowHandlers,
    })
    await this.#load.untilRecovered()
    this.log('the clients are running')
  }

  log(text: string): void {
    appendFileSync(join(this.#folder, 'timeline.log'), `${new Date().toISOString()} ${text}\n`)
    const seconds = ((performance.now() - this.#startMs) / 1_000).toFixed(1)
    this.#options.log(`${this.#options.name} ${seconds} s: ${text}`)
  }

  /** Drains the channels and checks the whole history. */
  async verdict(): Promise<DeliveryCheck> {
    await this.load.drain()
    return checkHistory(this.load.history, this.channels)
  }

  pass(): void {
    this.#hasPassed = true
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#load?.[Symbol.asyncDispose]()
    await this.cluster[Symbol.asyncDispose]()
    if (this.#hasPassed && this.#options.keepsLogs !== true) {
      rmSync(this.#folder, { recursive: true })
      return
    }
    const lines = (this.#load?.history ?? []).map((event) => `${JSON.stringify(event)}\n`)
    writeFileSync(join(this.#folder, 'history.jsonl'), lines.join(''))
    this.log(`logs, disks and the history are kept in ${this.#folder}`)
  }
}

/** @throws with examples if the verdict has any violation. */
export function assertNoViolations(verdict: DeliveryCheck): void {
  const examples = describeViolations(verdict)
  if (examples.length > 0) throw new Error(`${summarize(verdict)}\n${examples.join('\n')}`)
}

export function summarize(verdict: DeliveryCheck): string {
  const { acknowledged, resent, failedPublishes, redelivered, violations } = verdict
  const { lost, storedTwice, outOfOrder, overlapping, unexpected } = violations
  return (
    `${lost.length} lost, ${storedTwice.length} stored twice, ${outOfOrder.length} out of order, ` +
    `${overlapping.length} overlapping handlers, ${unexpected.length} unexpected (${acknowledged} acknowledged, ${failedPublishes} failed publishes, ` +
    `${resent} sent again, ${redelivered} redelivered)`
  )
}
