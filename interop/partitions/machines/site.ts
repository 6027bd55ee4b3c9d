// Three machines in network namespaces, which run the configuration that `tsq cluster init` writes. This takes the place of the
// install script and systemd, which `interop/deploy/containers/machines` tests.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'

import { scriptOf, until } from '@tsq/testing'
import { Network } from '@tsq/testing/cluster'

import type * as Guide from '../../../e2e/guides/guide.ts'
import { buildNatsServer } from '../../build.ts'
import { repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'

const GUIDE = join(repositoryFolder, 'e2e', 'dist', 'guides', 'guide.js')
export const guides = (await import(GUIDE)) as typeof Guide

const WAIT_MS = 120_000
const KEPT_LOG_BYTES = 6_000
const WRONG_CLOCK = join(import.meta.dirname, 'wrong-clock.js')

type Location = ReturnType<Network['add']>
type Unit = 'nats' | 'nsqd'

export class Machine {
  readonly host: string
  /** The end of nsqd's log. */
  log = ''
  readonly #location: Location
  readonly #natsServer: string
  /** These stand for `/etc/nsqd` and `/var/lib`. */
  readonly #etc: string
  readonly #lib: string
  readonly #running = new Map<Unit, ChildProcess>()

  constructor(location: Location, folder: string, natsServer: string) {
    this.host = location.host
    this.#location = location
    this.#natsServer = natsServer
    this.#etc = join(folder, 'tsq-cluster', 'machines', this.host)
    this.#lib = join(folder, this.host)
  }

  install(): void {
    for (const file of ['nats.conf', 'nsqd.cfg'].map((name) => join(this.#etc, name))) {
      const text = readFileSync(file, 'utf8')
      writeFileSync(file, text.replaceAll('/var/lib', this.#lib).replaceAll('/etc/nsqd', this.#etc))
    }
    this.replaceDisk()
    this.setClock(0)
  }

  replaceDisk(): void {
    rmSync(this.#lib, { recursive: true, force: true })
    mkdirSync(join(this.#lib, 'nsqd'), { recursive: true })
  }

  /** Only nsqd's clock. A namespace cannot have a wall clock of its own. */
  setClock(aheadMs: number): void {
    writeFileSync(join(this.#etc, 'clock.new'), String(aheadMs))
    renameSync(join(this.#etc, 'clock.new'), join(this.#etc, 'clock'))
  }

  /** Starts what does not run. */
  start(): void {
    const flags = [`--config=${this.#etc}/nsqd.cfg`, `--data-path=${this.#lib}/nsqd`]
    this.#start('nats', [this.#natsServer, '--config', `${this.#etc}/nats.conf`])
    this.#start('nsqd', [process.execPath, `--import=${WRONG_CLOCK}`, scriptOf('nsqd'), ...flags])
  }

  #start(unit: Unit, words: readonly string[]): void {
    if (this.#running.has(unit)) return
    const [command = '', ...args] = this.#location.commandFor(words)
    const child = spawn(command, args, {
      env: { ...process.env, GOMAXPROCS: '16', CLOCK_FILE: join(this.#etc, 'clock') },
      stdio: ['ignore', 'ignore', unit === 'nsqd' ? 'pipe' : 'ignore'],
      // A session of its own, as under systemd.
      detached: true,
    })
    child.stderr?.on('data', (text) => (this.log = (this.log + text).slice(-KEPT_LOG_BYTES)))
    child.once('exit', () => this.#running.delete(unit))
    this.#running.set(unit, child)
  }

  async stop(unit: Unit, signal: NodeJS.Signals): Promise<void> {
    const child = this.#running.get(unit)
    if (child?.kill(signal) === true) await once(child, 'exit')
  }

  async switchOff(): Promise<void> {
    await Promise.all([this.stop('nsqd', 'SIGKILL'), this.stop('nats', 'SIGKILL')])
  }
}

export class Site {
  readonly machines: readonly [Machine, Machine, Machine]
  readonly #folder: string
  readonly #computer: Location

  /** Runs a test on machines that are installed and switched off. Its error includes their logs. */
  static async run(t: TestContext, use: (site: Site) => Promise<void>): Promise<void> {
    const created = Network.create()
    if (typeof created === 'string') return t.skip(created)
    using network = created
    const natsServer = await prepareOrSkip(t, buildNatsServer)
    if (natsServer === undefined) return
    const site = new Site(network, guides.project(t).path, natsServer)
    try {
      await site.#install()
      await use(site)
    } catch (cause) {
      const logs = site.machines.map(({ host, log }) => `--- ${host}\n${log}`)
      throw new Error([(cause as Error).message, ...logs].join('\n'), { cause })
    } finally {
      await site.switchOff()
    }
  }

  private constructor(network: Network, folder: string, natsServer: string) {
    const machine = (name: string) => new Machine(network.add(name), folder, natsServer)
    this.machines = [machine('a'), machine('b'), machine('c')]
    this.#folder = folder
    this.#computer = network.add('computer')
  }

  async #install(): Promise<void> {
    const hosts = this.machines.map(({ host }) => host)
    const init = ['cluster', 'init', '--package=tsq.tgz', '--disk=20GB', ...hosts]
    writeFileSync(join(this.#folder, 'tsq.tgz'), gzipSync(''))
    await this.tsq(...init)
    // On a busy machine, creating the shards can take longer than the default timeout.
    const extra = 'auto_create_topics = false\nquorum_timeout = "50s"\n'
    writeFileSync(join(this.#folder, 'tsq-cluster', 'nsqd.extra.cfg'), extra)
    await this.tsq(...init)
    for (const machine of this.machines) machine.install()
  }

  /** Resolves once their probes pass. */
  async start(machines: readonly Machine[] = this.machines): Promise<void> {
    for (const machine of machines) machine.start()
    for (const machine of machines) await this.request(machine, '/ready')
  }

  async switchOff(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.switchOff()))
  }

  tsq(...args: string[]): Promise<string> {
    return this.#run(process.execPath, scriptOf('tsq'), ...args)
  }

  /** Repeats a request until it succeeds, as a producer must. */
  async request({ host }: Machine, path: string, body?: string): Promise<string> {
    const secret = readFileSync(join(this.#folder, 'tsq-cluster/admin/secret'), 'utf8')
    const curl = ['curl', '-sSf', '--noproxy', '*', '--cacert', 'tsq-cluster/ca.pem', '-u', secret]
    if (body !== undefined) curl.push('--data-binary', body)
    let response: string | undefined
    const succeeds = async (): Promise<boolean> => {
      response = await this.#run(...curl, `https://${host}:4152${path}`).catch(() => undefined)
      return response !== undefined
    }
    await until(`${host} answers ${path}`, succeeds, { timeoutMs: WAIT_MS, everyMs: 500 })
    return response!
  }

  /** Runs a guide's commands on the operator's computer. `ssh` runs its command here, on that machine's folder. */
  follow(blocks: readonly Guide.Block[]): Promise<void> {
    const prelude = String.raw`export TSQ_CLI_CONNECTION_FILE=${this.#connectionFile}
tsq() { ${this.#computer.commandFor(['tsq']).join(' ')} "$@" | sed -E 's/10\.77\.[0-9.]+/127.0.0.1/g'; }
ssh() { sh -c "$(echo "$2" | sed "s|/var/lib|$PWD/$(echo "$1" | cut -d@ -f2)|g")"; }
`
    const hostAt = (index: number): string => this.machines[index]!.host
    return guides.runBlocks(blocks, this.#folder, (script) =>
      prelude.concat(
        script
          .replaceAll(/\b[abc](?=:415\d)/g, (name) => hostAt('abc'.indexOf(name)))
          .replaceAll(/10\.0\.0\.1([123])/g, (_, number) => hostAt(Number(number) - 1)),
      ),
    )
  }

  get #connectionFile(): string {
    return join(this.#folder, 'tsq-cluster/admin/connection.toml')
  }

  async #run(...words: string[]): Promise<string> {
    const [command = '', ...args] = this.#computer.commandFor(words)
    const env = { ...process.env, TSQ_CLI_CONNECTION_FILE: this.#connectionFile }
    const options = { cwd: this.#folder, env, timeout: WAIT_MS }
    return (await promisify(execFile)(command, args, options)).stdout
  }
}
