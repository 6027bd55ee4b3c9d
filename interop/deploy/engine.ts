// Stands in for a container engine. Each container is a process with its own user, network namespace and /etc/hosts.
// Its mount points are folders in a temporary directory, and paths in its command and files are rewritten to match.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'

import { TempFolder, until } from '@tsq/testing'
import type { Network, NetworkNode } from '@tsq/testing/cluster'

import { repositoryFolder } from '../folders.ts'
import type { Container } from './container.ts'

const KEPT_LOG_BYTES = 4_000
export const WAIT = { timeoutMs: 180_000, everyMs: 250 }

interface Running {
  readonly container: Container
  readonly node: NetworkNode
  child?: ChildProcess
  log: string
}

export class Engine implements AsyncDisposable {
  readonly #folder = new TempFolder('deploy')
  readonly #natsServer: string
  readonly #running = new Map<string, Running>()
  readonly #client: Running
  readonly #children = new Set<ChildProcess>()

  /** @param prefix makes the names of its namespaces unique in the network. */
  constructor(
    network: Network,
    prefix: string,
    containers: readonly Container[],
    natsServer: string,
  ) {
    this.#natsServer = natsServer
    chmodSync(this.#folder.path, 0o755)
    const root = { uid: 0, gid: 0 }
    const client = {
      name: 'client',
      hostNames: [],
      command: [],
      env: {},
      volumes: [],
      files: {},
      user: root,
      volumeOwner: root,
      probes: {},
    }
    const add = (container: Container): Running => ({
      container,
      node: network.add(`${prefix}-${container.name}`),
      log: '',
    })
    this.#client = add(client)
    for (const container of containers) this.#running.set(container.name, add(container))
  }

  get containers(): Container[] {
    return [...this.#running.values()].map(({ container }) => container)
  }

  /** The end of each container's output. */
  get logs(): string {
    return [...this.#running].map(([name, { log }]) => `--- ${name}\n${log}`).join('\n')
  }

  async start(): Promise<void> {
    this.#writeHosts()
    const socket = this.#folder.at('gateway')
    this.#spawn(this.#client, [process.execPath, join(import.meta.dirname, 'gateway.js'), socket])
    for (const running of this.#running.values()) {
      const { command, files, volumes, volumeOwner } = running.container
      for (const volume of volumes) {
        const folder = this.#rewrite(running, volume)
        mkdirSync(folder, { recursive: true })
        chownSync(folder, volumeOwner.uid, volumeOwner.gid)
        chmodSync(folder, 0o2775)
      }
      for (const [file, content] of Object.entries(files)) {
        mkdirSync(dirname(this.#rewrite(running, file)), { recursive: true })
        writeFileSync(this.#rewrite(running, file), this.#rewrite(running, content))
      }
      running.child = this.#spawn(running, command)
    }
    await until('the gateway listens', () => existsSync(socket), WAIT)
  }

  /** Returns the status and the body; 502 if there is no connection. */
  async request(target: string, body?: string): Promise<string> {
    const [host, path] = [target.slice(0, target.indexOf('/')), target.slice(target.indexOf('/'))]
    const method = body === undefined ? 'GET' : 'POST'
    const options = {
      socketPath: this.#folder.at('gateway'),
      method,
      path,
      headers: { host },
      agent: false,
    }
    const [response] = await once(request(options).end(body), 'response')
    return `${response.statusCode} ${await text(response)}`
  }

  addressOf(name: string): string {
    return this.#running.get(name)!.node.host
  }

  /** Runs a client command to its end and returns its output. */
  async run(command: readonly string[]): Promise<string> {
    const child = this.#spawn(this.#client, command)
    const timer = setTimeout(() => child.kill('SIGKILL'), WAIT.timeoutMs)
    return text(child.stdout!).finally(() => clearTimeout(timer))
  }

  /** Kills the containers, and removes their volumes and DNS names. */
  async lose(...names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => end(this.#running.get(name)!.child!, 'SIGKILL')))
    for (const name of names) {
      rmSync(this.#folder.at(name), { recursive: true })
      this.#running.delete(name)
    }
    this.#writeHosts()
  }

  /** Runs the preStop hook and sends SIGTERM. Returns the exit codes of both. */
  async terminate(name: string): Promise<unknown[]> {
    const running = this.#running.get(name)!
    const [hookCode] = await once(
      this.#spawn(running, running.container.preStop ?? ['true']),
      'exit',
    )
    await end(running.child!, 'SIGTERM')
    return [hookCode, running.child!.exitCode]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#children].map((child) => end(child, 'SIGKILL')))
    this.#folder[Symbol.dispose]()
  }

  #writeHosts(): void {
    const lines = [...this.#running.values()].map(
      ({ node, container }) => `${node.host} ${container.hostNames.join(' ')}\n`,
    )
    writeFileSync(this.#folder.at('hosts'), `127.0.0.1 localhost\n${lines.join('')}`)
    // Unknown names fail at once, and no query leaves the namespace.
    writeFileSync(this.#folder.at('nsswitch.conf'), 'hosts: files\n')
  }

  #rewrite({ container, node }: Running, content: string): string {
    let result = content.replaceAll('$(POD_IP)', node.host)
    for (const mount of new Set([...container.volumes, ...Object.keys(container.files)])) {
      result = result.replaceAll(
        new RegExp(`(?<=^|[="])${mount}(?=$|[/"])`, 'g'),
        this.#folder.at(container.name, mount),
      )
    }
    return result
  }

  #spawn(running: Running, [program = '', ...args]: readonly string[]): ChildProcess {
    const { env, user } = running.container
    const script = join(repositoryFolder, 'packages/tsq/bin', `${program}.js`)
    const own = existsSync(script) ? [process.execPath, script] : [program]
    const mounts = ['hosts', 'nsswitch.conf'].map(
      (file) => `mount --bind ${this.#folder.at(file)} /etc/${file}`,
    )
    // The checkout may be below a directory that only root can read. Writing still depends on the owner.
    const reading = ['--inh-caps=+dac_read_search', '--ambient-caps=+dac_read_search']
    const [command = '', ...words] = running.node.commandFor([
      'sh',
      '-c',
      `${mounts.join(' && ')} && exec "$@"`,
      'sh',
      'setpriv',
      `--reuid=${user.uid}`,
      `--regid=${user.gid}`,
      '--clear-groups',
      ...reading,
      '--pdeathsig=KILL',
      ...(program === 'nats-server' ? [this.#natsServer] : own),
      ...args.map((arg) => this.#rewrite(running, arg)),
    ])
    const values = Object.entries(env).map(([name, value]) => [name, this.#rewrite(running, value)])
    const child = spawn(command, words, {
      env: { PATH: process.env['PATH'], ...Object.fromEntries(values) },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    child.stderr.on(
      'data',
      (bytes: Buffer) => (running.log = (running.log + bytes.toString()).slice(-KEPT_LOG_BYTES)),
    )
    this.#children.add(child)
    return child
  }
}

async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  child.kill(signal)
  await once(child, 'exit')
}
