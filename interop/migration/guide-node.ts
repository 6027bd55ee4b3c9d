// A node as the guides in docs/guides/migrate describe it, on this machine: a guide's paths lie in a folder, its addresses are
// local, and a stand-in for systemd runs its units, so that the guide's commands run as they are written.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { basename, delimiter, dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { TempFolder } from '@tsq/testing'
import { buildReference } from '../build.ts'
import type { ReferenceDaemon } from '../daemons/discovery.ts'
import { repositoryFolder } from '../folders.ts'
import { takePorts } from '../daemons/ports.ts'

const UNIT = '/etc/systemd/system/nsqd.service'
// The data path is not spelled as in the guide, whose commands must not depend on that.
const COMMAND = [
  '/usr/local/bin/nsqd -data-path /var/lib/nsqd --tcp-address=0.0.0.0:4150 --http-address=127.0.0.1:4151',
  '--broadcast-address=10.0.0.11 --lookupd-tcp-address=10.0.0.1:4160 --mem-queue-size=100',
].join(' ')

export class GuideNode {
  readonly #folder: TempFolder
  readonly #translate: (text: string) => string
  /** The text of each unit at the last `daemon-reload`. */
  readonly #units = new Map<string, string>()
  readonly #processes = new Map<string, ChildProcess>()

  /** A node that runs NSQ's nsqd. It is removed when the test ends. */
  static async start(t: TestContext, lookupd: ReferenceDaemon): Promise<GuideNode> {
    const folder = new TempFolder('guide-node')
    const [nsqd, withPorts] = [await buildReference('nsqd'), await takePorts()]
    const node = new GuideNode(folder, (commands) => {
      const addressed = commands
        .replaceAll('10.0.0.1:4160', lookupd.tcpAddress)
        .replaceAll('10.0.0.1:4161', lookupd.httpAddress)
        .replaceAll(/10\.0\.0\.11|0\.0\.0\.0/g, '127.0.0.1')
      return withPorts(addressed)
        .replaceAll(/\/(etc|var)\/[a-z/]+/g, (path) => folder.at(path))
        .replaceAll('/usr/local/bin/nsqd', nsqd)
        .replaceAll('/opt/tsq/bin', join(repositoryFolder, 'node_modules', '.bin'))
    })
    await node.#serveSystemctl(t)
    await node.run(t, 'systemctl daemon-reload; systemctl start nsqd')
    return node
  }

  private constructor(folder: TempFolder, translate: (text: string) => string) {
    this.#folder = folder
    this.#translate = translate
    mkdirSync(folder.at('/var/lib/nsqd'), { recursive: true })
    mkdirSync(dirname(folder.at(UNIT)), { recursive: true })
    writeFileSync(folder.at(UNIT), translate(`[Service]\nExecStart=${COMMAND}\n`))
  }

  get httpAddress(): string {
    return this.#translate('127.0.0.1:4151')
  }

  /** The program that the unit runs. */
  get program(): string {
    return this.#setting('nsqd', 'ExecStart')?.split(' ')[0] ?? ''
  }

  /** Of nsqd's latest process; undefined while it runs. */
  get exitCode(): number | undefined {
    return this.#processes.get('nsqd')?.exitCode ?? undefined
  }

  /** Runs commands of the guide; throws where one fails. */
  async run(t: TestContext, commands: string): Promise<void> {
    const path = [this.#folder.path, dirname(process.execPath), process.env['PATH']].join(delimiter)
    const shell = spawn('sh', ['-ec', this.#translate(commands)], {
      env: { ...process.env, PATH: path },
      stdio: ['ignore', 'pipe', 'pipe'],
      // Its own process group, so that its background processes can be stopped.
      detached: true,
    })
    const exited = once(shell, 'exit')
    const output = Promise.all([text(shell.stdout), text(shell.stderr)])
    t.after(() => endGroup(shell))
    const [code] = await exited
    if (code !== 0) {
      endGroup(shell)
      throw new Error(`a command of the guide failed:\n${(await output).join('\n')}`)
    }
  }

  /** Puts a `systemctl` into the folder that passes its arguments on to this process. */
  async #serveSystemctl(t: TestContext): Promise<void> {
    const server = createServer((request, response) => {
      void this.#control(request.url ?? '').then(() => response.end())
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(async () => {
      server.close()
      await this.#killAll()
      this.#folder[Symbol.dispose]()
    })
    const address = server.address()
    const port = typeof address === 'object' ? address?.port : undefined
    const systemctl = this.#folder.at('systemctl')
    writeFileSync(systemctl, `#!/bin/sh\nIFS=/\nexec curl -fsS "http://127.0.0.1:${port}/$*"\n`)
    chmodSync(systemctl, 0o755)
  }

  async #control(path: string): Promise<void> {
    const [, verb, ...units] = path.split('/').filter((word) => word !== '--now')
    if (verb === 'daemon-reload') {
      const folder = dirname(this.#folder.at(UNIT))
      for (const file of readdirSync(folder))
        this.#units.set(basename(file, '.service'), readFileSync(join(folder, file), 'utf8'))
    }
    for (const unit of units) {
      const signal = (this.#setting(unit, 'KillSignal') ?? 'SIGTERM') as NodeJS.Signals
      if (verb === 'stop' || verb === 'restart') await this.#stop(unit, signal)
      if (verb === 'stop') continue
      const [program = '', ...args] = this.#setting(unit, 'ExecStart')?.split(' ') ?? []
      this.#processes.set(unit, spawn(program, args, { stdio: 'ignore' }))
    }
  }

  #setting(unit: string, name: string): string | undefined {
    return new RegExp(`^${name}=(.*)$`, 'm').exec(this.#units.get(unit) ?? '')?.[1]
  }

  async #killAll(): Promise<void> {
    await Promise.all(Array.from(this.#processes.keys(), (unit) => this.#stop(unit, 'SIGKILL')))
  }

  async #stop(unit: string, signal: NodeJS.Signals): Promise<void> {
    const running = this.#processes.get(unit)
    if (running === undefined || running.exitCode !== null || running.signalCode !== null) return
    const exited = once(running, 'exit')
    running.kill(signal)
    await exited
  }
}

function endGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // The group has already exited.
  }
}
