// Three machines with the configuration that `tsq cluster init` has written. Only the paths differ.

import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { type IncomingMessage, request as plainRequest } from 'node:http'
import { request as tlsRequest } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'

import { scriptOf } from '@tsq/testing'

import { Disk, DISK_SIZE } from './disk.ts'
import { NameServer } from './name-server.ts'
import { addressOf, createNetwork, MACHINE_NUMBERS, onMachine, ROUTER } from './network.ts'
import { run } from './run.ts'
import { Service } from './service.ts'

export const PORTS = { tcp: 4150, http: 4151, https: 4152, nats: 4222, route: 6222 } as const

const REQUEST_MS = 20_000
const STATUS_MS = 60_000

export interface SiteOptions {
  /** Written by {@link writeClusterFolder}. */
  readonly clusterFolder: string
  readonly usesNames: boolean
  readonly natsServer: string
  /** The command that starts nsqd. */
  readonly nsqd: readonly string[]
  /** The command that runs `tsq`; by default this checkout's. */
  readonly tsq?: readonly string[]
}

export interface Machine {
  readonly number: number
  readonly address: string
  /** Its name or address in the configuration. */
  readonly host: string
  /** Its name is also the server's name in NATS. */
  readonly nats: Service
  readonly nsqd: Service
}

export interface HttpResponse {
  readonly status: number
  readonly text: string
}

function hostOf(number: number, usesNames: boolean): string {
  return usesNames ? `machine-${number}.test` : addressOf(number)
}

/** Step 1 of the guide, with the load balancer's address as an alias. Nothing installs the package. */
export async function writeClusterFolder(folder: string, usesNames: boolean): Promise<void> {
  writeFileSync(`${folder}.tgz`, gzipSync(''))
  const flags = [`--disk=${DISK_SIZE}B`, `--alias=${ROUTER}`, `--package=${folder}.tgz`]
  const hosts = MACHINE_NUMBERS.map((number) => hostOf(number, usesNames))
  const init = [scriptOf('tsq'), 'cluster', 'init', `--dir=${folder}`]
  await run(process.execPath, ...init, ...flags, ...hosts)
}

/** It keeps its files in the working directory, and lasts as long as the sandbox. */
export class Site {
  readonly machines: readonly Machine[]
  readonly names: NameServer
  /** The command that runs `tsq`. */
  readonly tsq: readonly string[]

  /** Starts no service. */
  static async create(options: SiteOptions): Promise<Site> {
    await createNetwork()
    await Disk.prepareFolder()
    for (const user of ['admin', 'app']) symlinkSync(join(options.clusterFolder, user), user)
    const machines: Machine[] = []
    for (const number of MACHINE_NUMBERS) machines.push(await install(number, options))
    const names = await NameServer.start(new Map(machines.map((one) => [one.host, one.address])))
    return new Site(machines, names, options.tsq ?? [process.execPath, scriptOf('tsq')])
  }

  private constructor(machines: readonly Machine[], names: NameServer, tsq: readonly string[]) {
    this.machines = machines
    this.names = names
    this.tsq = tsq
  }

  /** Sends a request to a machine's nsqd as the administrator. */
  request(machine: Machine, method: string, path: string, body = ''): Promise<HttpResponse> {
    const target = { host: machine.address, port: PORTS.https, method, path }
    const headers = { authorization: `Bearer ${readFileSync('admin/secret', 'utf8')}` }
    const tls = { ca: readFileSync('admin/ca.pem'), servername: 'localhost' }
    const signal = AbortSignal.timeout(REQUEST_MS)
    return responseTo(tlsRequest({ ...target, ...tls, headers, signal }).end(body))
  }

  /** The status of a probe, or undefined without a response. */
  async probe(machine: Machine, path: string, timeoutMs: number): Promise<number | undefined> {
    const target = { host: machine.address, port: PORTS.http, path }
    const request = plainRequest({ ...target, signal: AbortSignal.timeout(timeoutMs) }).end()
    return (await responseTo(request).catch(() => undefined))?.status
  }

  /** A page of a machine's NATS monitor, which listens on loopback. Undefined for a failure. */
  monitor<T>({ number }: Machine, path: string): Promise<T | undefined> {
    const curl = ['curl', '--fail', '--max-time', '5', '--noproxy', '*']
    return run(...onMachine(number), ...curl, `http://127.0.0.1:8222${path}`).then(
      (page) => JSON.parse(page) as T,
      () => undefined,
    )
  }

  /** @throws unless `tsq ok-to-stop` says yes within a minute. */
  async awaitOkToStop(): Promise<void> {
    const tsq = ['env', 'TSQ_CLI_CONNECTION_FILE=admin/connection.toml', ...this.tsq]
    await run(...tsq, 'ok-to-stop', '--wait=1m')
  }

  /** What step 3 of the guide prints with `--json`, whatever its exit code. */
  status(...flags: readonly string[]): Promise<string> {
    const env = { ...process.env, TSQ_CLI_CONNECTION_FILE: 'admin/connection.toml' }
    const [program = '', ...args] = [...this.tsq, 'status', '--json', ...flags]
    return new Promise((resolve) => {
      execFile(program, args, { env, timeout: STATUS_MS }, (error, stdout) =>
        resolve(stdout || (error?.message ?? '')),
      )
    })
  }
}

const createService = async (name: string): Promise<Service> =>
  new Service(name, await Disk.create(name))

async function install(number: number, options: SiteOptions): Promise<Machine> {
  const machine = {
    number,
    address: addressOf(number),
    host: hostOf(number, options.usesNames),
    nats: await createService(`nats-${number}`),
    nsqd: await createService(`nsqd-${number}`),
  }
  configure(machine, options)
  return machine
}

/** Takes a machine's configuration from the cluster's folder. It applies from each service's next start. */
export function configure({ number, host, nats, nsqd }: Machine, options: SiteOptions): void {
  const folder = join(options.clusterFolder, 'machines', host)
  const copyOf = (file: string): string => {
    const copy = `${number}-${file}`
    const generated = readFileSync(join(folder, file), 'utf8')
    writeFileSync(
      copy,
      generated.replaceAll('/etc/nsqd', folder).replace('/var/lib/tsq-nats', nats.disk.path),
    )
    return copy
  }
  const flags = [`--config=${copyOf('nsqd.cfg')}`, `--data-path=${nsqd.disk.path}`]
  const unit = readFileSync(join(folder, 'tsq-nats.service'), 'utf8')
  const env = ['env', ...(unit.match(/(?<=^Environment=).+/gm) ?? [])]
  nats.command = [...onMachine(number), ...env, options.natsServer, '--config', copyOf('nats.conf')]
  nsqd.command = [...onMachine(number), ...options.nsqd, ...flags]
}

async function responseTo(request: ReturnType<typeof plainRequest>): Promise<HttpResponse> {
  // An error after the response has begun is thrown by the read of its body.
  request.on('error', () => {})
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  return { status: response.statusCode!, text: await text(response) }
}
