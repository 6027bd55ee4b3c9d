// The NATS servers of `tsq up --replicated`, which store a replica of every topic.

import { execFile } from 'node:child_process'
import { existsSync, readdirSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'

import { hostPort, ignoreInGit, makeFolder, StartupError } from '@tsq/daemon'

import { NATS_FILE, ownArchive } from '../archive/archive.ts'
import { diskBudget } from '../cluster/plan.ts'
import type { Ports } from './options.ts'

export const NATS_SERVERS = 3
const NATS_PROGRAM = 'nats-server'
/** As in the systemd unit. nsqd warns of a server with too few workers for its streams. */
export const NATS_ENV = { GOMAXPROCS: '16' }
const DOWNLOAD = 'https://nats.io/download'

/** The one in tsq's archive, or else the one in `PATH`. */
export function natsProgram(): string {
  const archive = ownArchive()
  const file = archive === undefined ? undefined : path.join(archive, NATS_FILE)
  return file !== undefined && existsSync(file) ? file : NATS_PROGRAM
}

/** @throws {StartupError} if the program is missing or too old. */
export async function checkNatsProgram(): Promise<void> {
  const { isNatsServerTooOld, OLDEST_NATS_SERVER } = await import('@tsq/cluster/nats')
  const wanted = `${NATS_PROGRAM} ${OLDEST_NATS_SERVER} or later`
  let version: string
  try {
    const { stdout } = await promisify(execFile)(natsProgram(), ['--version'])
    version = /v(\d\S*)/.exec(stdout)?.[1] ?? ''
  } catch (cause) {
    const archive = ownArchive()
    const advice =
      archive === undefined
        ? ''
        : ` (or save it as the executable ${path.join(archive, NATS_FILE)})`
    throw new StartupError(`${wanted} is not in PATH: ${DOWNLOAD}${advice}`, { cause })
  }
  if (isNatsServerTooOld(version)) {
    throw new StartupError(`--replicated requires ${wanted}, not ${version}: ${DOWNLOAD}`)
  }
}

interface NatsNode {
  readonly name: string
  /** Its data and configuration are here. */
  readonly folder: string
  readonly host: string
  /** Where the servers reach each other, `host:port`; the first is this one's. */
  readonly routes: readonly string[]
}

/** Writes the configuration of a server. Returns the arguments that it starts with. */
export function natsArguments(node: NatsNode, { tcp = 0, http = 0 }: Ports): string[] {
  const { name, folder, host, routes } = node
  const listenOn = (port: number): string => JSON.stringify(hostPort(host, port === 0 ? -1 : port))
  makeFolder(folder)
  ignoreInGit(folder)
  const config = `server_name: ${name}
listen: ${listenOn(tcp)}
http: ${listenOn(http)}
jetstream {
  store_dir: ${JSON.stringify(folder)}
  # Without it a message could be lost when two machines lose power at once.
  sync_interval: always
  max_file_store: ${storeLimit(folder)}
}
cluster {
  name: tsq
  listen: ${JSON.stringify(routes[0])}
  routes: ${JSON.stringify(routes.map((route) => `nats://${route}`))}
}
`
  const file = path.join(folder, 'nats-server.conf')
  writeFileSync(file, config)
  return ['--config', file]
}

/** What a server has stored, plus its share of the free space. A folder that is already large must stay writable. */
function storeLimit(folder: string): number {
  const { bavail, bsize } = statfsSync(folder)
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const stored = names.reduce((sum, name) => sum + statSync(path.join(folder, name)).size, 0)
  return stored + diskBudget(bavail * bsize).natsBytes
}

/** The flags with which an nsqd uses these servers. */
export function replicationFlags(host: string, servers: readonly Ports[]): string[] {
  if (servers.length === 0) return []
  const urls = (scheme: string, port: keyof Ports): string =>
    servers.map((ports) => `${scheme}://${hostPort(host, ports[port] ?? 0)}`).join(',')
  return [`--replicate-to=${urls('nats', 'tcp')}`, `--replicate-monitor=${urls('http', 'http')}`]
}
