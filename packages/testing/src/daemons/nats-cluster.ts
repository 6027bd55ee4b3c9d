import { writeFileSync } from 'node:fs'
import path from 'node:path'

import { TempFolder } from '../temp-folder.ts'
import { findFreePort } from './free-port.ts'
import { type NatsLogin, untilFullMesh, untilPlacingStreams } from './nats-readiness.ts'
import { NatsServer } from './nats-server.ts'
import { LOOPBACK, type NetworkLocation } from './start.ts'

export type { NatsServer }

const SERVERS = 3

interface Ports {
  readonly client: number
  readonly route: number
  readonly monitor: number
}

export interface NatsClusterOptions {
  /** Lines added to each server's configuration. */
  readonly config?: string
  /** Each server's `max_file_store`, such as `24MB`. */
  readonly maxFileStore?: string
  readonly syncInterval?: string
  /** The JetStream domain. */
  readonly domain?: string
  /** For the readiness probe. Required if `config` demands a login or TLS. */
  readonly login?: NatsLogin
  /** Where each server runs. Defaults to loopback. */
  readonly locations?: readonly NetworkLocation[]
  /** Receives the whole log of each server. */
  readonly logFolder?: string | undefined
  /** Holds the servers' data, which then outlives the cluster. Defaults to a temporary folder. */
  readonly dataFolder?: string | undefined
}

/**
 * Three NATS servers with JetStream that sync to disk before they acknowledge. They restart on the same ports.
 * Disposing of the cluster kills them and removes their data.
 */
export class NatsCluster implements AsyncDisposable {
  readonly #folder = new TempFolder('nats')
  readonly servers: readonly NatsServer[]

  /**
   * Resolves when streams can be created.
   *
   * @param program path of `nats-server`.
   */
  static async start(program: string, options: NatsClusterOptions = {}): Promise<NatsCluster> {
    const ports: Ports[] = []
    for (let i = 0; i < SERVERS; i++) {
      const [client, route, monitor] = [
        await findFreePort(),
        await findFreePort(),
        await findFreePort(),
      ]
      ports.push({ client, route, monitor })
    }
    const cluster = new NatsCluster(program, ports, options)
    try {
      await cluster.start()
      await untilPlacingStreams(cluster.servers, options.login)
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
    return cluster
  }

  private constructor(program: string, ports: readonly Ports[], options: NatsClusterOptions) {
    const {
      locations = ports.map(() => LOOPBACK),
      dataFolder = this.#folder.path,
      logFolder,
    } = options
    const routes = ports.map(({ route }, i) => `nats://${locations[i]!.host}:${route}`)
    const { config = '', syncInterval = 'always', maxFileStore } = options
    const limit = maxFileStore === undefined ? '' : `, max_file_store: ${maxFileStore}`
    const domain = options.domain === undefined ? '' : `, domain: ${options.domain}`
    this.servers = ports.map(({ client, route, monitor }, i) => {
      const name = `nats-${i + 1}`
      const file = this.#folder.at(`${name}.conf`)
      const folder = path.join(dataFolder, name)
      const location = locations[i]!
      const text = `server_name: ${name}
listen: "${location.host}:${client}"
http: "${location.host}:${monitor}"
jetstream { store_dir: ${JSON.stringify(folder)}, sync_interval: ${syncInterval}${limit}${domain} }
cluster { name: test, listen: "${location.host}:${route}", routes: ${JSON.stringify(routes)} }
${config}
`
      writeFileSync(file, text)
      return new NatsServer({
        name,
        command: [program, '--config', file],
        folder,
        location,
        ports: { client, monitor },
        logFolder,
      })
    })
  }

  /** `nats://…` of each server. */
  get urls(): string[] {
    return this.servers.map(({ url }) => url)
  }

  /** The monitoring address of each server, `host:port`. */
  get monitors(): string[] {
    return this.servers.map(({ monitor }) => monitor)
  }

  /** Starts the servers that are down, and waits until all have caught up. */
  async start(): Promise<void> {
    for (const server of this.servers) server.start()
    await this.healthy()
  }

  /** Waits until all servers have caught up and are connected to each other. */
  async healthy(): Promise<void> {
    for (const server of this.servers) await server.healthy()
    await untilFullMesh(this.servers)
  }

  /** The streams that nodes of 0.9.0 have created for their own logs. All servers must run. */
  async nodeStreams(): Promise<string[]> {
    const names = await Promise.all(this.servers.map((server) => server.streamNames()))
    return [...new Set(names.flat())].filter((name) => name.startsWith('TSQ_'))
  }

  /** The leader of a stream; undefined while it has none. */
  async leaderOf(stream: string): Promise<NatsServer | undefined> {
    for (const server of this.servers) {
      if (!server.isResponding) continue
      const leader = (await server.detailOf(stream))?.cluster?.leader
      const found = this.servers.find(({ name }) => name === leader)
      if (found?.isResponding === true) return found
    }
    return undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.servers.map((server) => server.kill()))
    this.#folder[Symbol.dispose]()
  }
}
