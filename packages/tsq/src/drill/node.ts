import { lstatSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import path from 'node:path'

import { getOnce, hostPort } from '@tsq/daemon'

import type { ClusterState } from '../up/cluster.ts'

export const START_CLUSTER = 'tsq up --nsqd=3 --replicated'
const STATS_TIMEOUT_MS = 10_000

type DaemonState = ClusterState['daemons'][number]

/** An nsqd of a cluster that `tsq up` runs. */
export class ClusterNode {
  readonly name: string
  readonly tcp: string
  readonly http: string
  readonly #pid: number
  readonly #state: string
  readonly #dataFolder: string

  constructor({ name, host, tcp, http, pid, state }: DaemonState, dataFolder: string) {
    this.name = name
    this.tcp = hostPort(host, tcp ?? 0)
    this.http = hostPort(host, http ?? 0)
    this.#pid = pid ?? 0
    this.#state = state
    this.#dataFolder = dataFolder
  }

  /** Its data path. */
  get folder(): string {
    return path.join(this.#dataFolder, this.name)
  }

  /**
   * Kills it and deletes its data. `tsq up` restarts it with an empty data path.
   *
   * @throws if the data path is not a directory that `tsq up` created.
   */
  destroy(): void {
    if (!lstatSync(this.folder).isDirectory()) throw new Error(`${this.folder} is a link`)
    const gone = `${this.folder}.gone`
    rmSync(gone, { recursive: true, force: true })
    // Suspend it first, so that it neither writes to the old data path nor restarts with it.
    process.kill(this.#pid, 'SIGSTOP')
    renameSync(this.folder, gone)
    mkdirSync(this.folder, 0o700)
    process.kill(this.#pid, 'SIGKILL')
    rmSync(gone, { recursive: true, force: true })
  }

  /** The HTTP address of each partition's leader, as this node sees it; null where there is none. */
  async leadersOf(topic: string): Promise<(string | null)[]> {
    const { topics } = (await this.#stats(`&topic=${topic}`)) as {
      readonly topics: readonly {
        readonly partitions?: readonly { readonly leader: string | null }[]
      }[]
    }
    return (topics[0]?.partitions ?? []).map(({ leader }) => leader)
  }

  /** Why it cannot take part in a drill; undefined if its topics are replicated. */
  async whyNotReplicated(): Promise<string | undefined> {
    if (this.#state !== 'up') return `${this.name} is ${this.#state}; try again in a moment`
    const { replication } = (await this.#stats()) as {
      readonly replication?: { readonly state: string }
    }
    if (replication === undefined) {
      return `${this.name} is not replicated; start a cluster with ${START_CLUSTER}`
    }
    if (replication.state === 'open') return undefined
    return `replication is not open on ${this.name}: ${replication.state}; try again in a moment`
  }

  async #stats(filter = ''): Promise<unknown> {
    const url = `http://${this.http}/stats?format=json&include_clients=false${filter}`
    try {
      const { status, text } = await getOnce(url, STATS_TIMEOUT_MS)
      if (status !== 200) throw new Error(`HTTP status ${status}`)
      return JSON.parse(text)
    } catch (error) {
      throw new Error(`cannot read the statistics of ${this.name}: ${(error as Error).message}`, {
        cause: error,
      })
    }
  }
}
