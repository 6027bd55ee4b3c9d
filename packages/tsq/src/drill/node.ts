import { lstatSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import path from 'node:path'

import { hostPort } from '@tsq/daemon'

import type { ClusterState } from '../up/cluster.ts'

export const START_CLUSTER = 'tsq up --nsqd=3 --replicated'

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

  /** Where it keeps its messages. */
  get folder(): string {
    return path.join(this.#dataFolder, this.name)
  }

  /**
   * Kills it and deletes its folder. `tsq up` starts it again, on an empty one.
   *
   * @throws where that folder is not one that `tsq up` made.
   */
  destroy(): void {
    if (!lstatSync(this.folder).isDirectory()) throw new Error(`${this.folder} is a link`)
    const gone = `${this.folder}.gone`
    rmSync(gone, { recursive: true, force: true })
    // It must not write between its death and that of its folder, nor start again with the old one.
    process.kill(this.#pid, 'SIGSTOP')
    renameSync(this.folder, gone)
    mkdirSync(this.folder)
    process.kill(this.#pid, 'SIGKILL')
    rmSync(gone, { recursive: true, force: true })
  }

  /** The HTTP address of each partition's leader, as this node sees it; null where there is none. */
  async leadersOf(topic: string): Promise<(string | null)[]> {
    const query = `format=json&include_clients=false&topic=${topic}`
    const answer = await fetch(`http://${this.http}/stats?${query}`)
    const { topics } = (await answer.json()) as {
      readonly topics: readonly {
        readonly partitions?: readonly { readonly leader: string | null }[]
      }[]
    }
    return (topics[0]?.partitions ?? []).map(({ leader }) => leader)
  }

  /** Why it cannot take part; undefined where its topics are copied. */
  async whyNotReplicated(): Promise<string | undefined> {
    if (this.#state !== 'up') return `${this.name} is ${this.#state}; try again in a moment`
    const answer = await fetch(`http://${this.http}/stats?format=json&include_clients=false`)
    const { replication } = (await answer.json()) as {
      readonly replication?: { readonly state: string }
    }
    if (replication === undefined) {
      return `${this.name} is not replicated; start a cluster with ${START_CLUSTER}`
    }
    if (replication.state === 'open') return undefined
    return `the replica of ${this.name} is not complete: ${replication.state}; try again in a moment`
  }
}
