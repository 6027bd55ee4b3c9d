import { mkdirSync, rmSync } from 'node:fs'

import type { NatsCluster } from '@tsq/testing'

import { ClusterDaemon } from '../cluster/cluster-daemon.ts'
import { LOOPBACK } from '../cluster/place.ts'

const ASK_MS = 5_000

/** The replication fields of `/stats` that the rows use. */
export interface ReplicationStats {
  readonly home: string | null
  readonly state: string
  readonly term: number
  readonly bytes: number
  readonly without_copy_bytes: number
  readonly adopted: readonly {
    readonly home: string
    readonly from: string
    /** Its remaining messages; null until it is fully restored. */
    readonly message_count: number | null
  }[]
}

export interface TopicStats {
  readonly topic_name: string
  readonly depth: number
  readonly message_count: number
  readonly paused: boolean
  readonly channels: readonly {
    readonly channel_name: string
    readonly depth: number
    readonly in_flight_count: number
    readonly deferred_count: number
    readonly paused: boolean
  }[]
}

/** A replicating nsqd, and its data folder. */
export class ReplicatedNode {
  readonly daemon: ClusterDaemon
  readonly dataPath: string
  isPaused = false

  static async start(
    nats: NatsCluster,
    id: number,
    dataPath: string,
    flags: readonly string[],
  ): Promise<ReplicatedNode> {
    mkdirSync(dataPath, { recursive: true })
    const daemon = await ClusterDaemon.start({
      kind: 'nsqd',
      name: `nsqd-${id}`,
      place: LOOPBACK,
      flags: [
        `--node-id=${id}`,
        `--data-path=${dataPath}`,
        `--replicate-to=${nats.urls.join(',')}`,
        `--replicate-monitor=${nats.monitors.map((address) => `http://${address}`).join(',')}`,
        ...flags,
      ],
    })
    return new ReplicatedNode(daemon, dataPath)
  }

  private constructor(daemon: ClusterDaemon, dataPath: string) {
    this.daemon = daemon
    this.dataPath = dataPath
  }

  get name(): string {
    return this.daemon.name
  }

  /** `host:port` for clients. */
  get address(): string {
    return this.daemon.tcpAddress
  }

  /** Kills it. Its disk is lost too. */
  async lose(): Promise<void> {
    await this.daemon.end('SIGKILL')
    this.isPaused = false
    rmSync(this.dataPath, { recursive: true, force: true })
    mkdirSync(this.dataPath)
  }

  pause(): void {
    this.daemon.signal('SIGSTOP')
    this.isPaused = true
  }

  resume(): void {
    this.daemon.signal('SIGCONT')
    this.isPaused = false
  }

  /** @throws without a response, or for any status but 200. */
  async ask(
    target: string,
    method: 'GET' | 'POST' | 'PUT' = 'GET',
    body?: string,
  ): Promise<string> {
    const signal = AbortSignal.timeout(ASK_MS * (method === 'GET' ? 1 : 6))
    const url = `http://${this.daemon.httpAddress}${target}`
    const answer = await fetch(url, { method, signal, ...(body !== undefined && { body }) })
    const text = await answer.text()
    if (!answer.ok) throw new Error(`${this.name}${target} answered ${answer.status}: ${text}`)
    return text
  }

  async post(target: string, body = ''): Promise<void> {
    await this.ask(target, 'POST', body)
  }

  async stats(): Promise<{ topics: readonly TopicStats[]; replication: ReplicationStats }> {
    return JSON.parse(await this.ask('/stats?format=json')) as {
      topics: readonly TopicStats[]
      replication: ReplicationStats
    }
  }

  /** Whether it has fully adopted another node's replica stream. */
  async isServing(): Promise<boolean> {
    const adopted = (await this.replication())?.adopted ?? []
    return adopted.some(({ message_count: count }) => count !== null)
  }

  /** Its replication state; undefined while it does not respond. */
  async replication(): Promise<ReplicationStats | undefined> {
    if (this.isPaused) return undefined
    try {
      return (await this.stats()).replication
    } catch {
      return undefined
    }
  }
}
