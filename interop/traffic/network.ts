// Network namespaces for the sniffer's tests. Addresses, bridges, tunnels and NAT rules exist only inside them.

import assert from 'node:assert/strict'
import {
  type ChildProcessWithoutNullStreams,
  execFile,
  execFileSync,
  spawn,
  spawnSync,
} from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { promisify } from 'node:util'

import { commandMissing, LINUX_ONLY, scriptOf, until, whyNoCapture } from '@tsq/testing'

export const TSQ = [process.execPath, scriptOf('tsq')]
const WAIT = { timeoutMs: 120_000, everyMs: 20 }

/** The `skip` reason for a test that needs namespaces. */
export function whyNoNamespaces(): string | false {
  const missing = LINUX_ONLY || whyNoCapture() || commandMissing('nft', 'apt-get install nftables')
  if (missing !== false) return missing
  const { status } = spawnSync('unshare', ['-n', 'ip', 'link', 'set', 'lo', 'up'])
  return (
    status !== 0 && 'creating network namespaces needs root and iproute2: apt-get install iproute2'
  )
}

/** Runs a script of this folder in a new network namespace. Its argument is `given` as JSON. */
export async function runIsolated(script: string, given: unknown): Promise<string> {
  const words = ['-n', process.execPath, join(import.meta.dirname, script), JSON.stringify(given)]
  return (await promisify(execFile)('unshare', words)).stdout.trim()
}

/** A process whose output is collected. */
export class Program implements Disposable {
  output = ''
  readonly child: ChildProcessWithoutNullStreams
  readonly #closed: Promise<unknown[]>

  constructor([program, ...words]: readonly string[]) {
    this.child = spawn(program!, words)
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream.on('data', (text: Buffer) => (this.output += text.toString()))
    }
    this.#closed = once(this.child, 'close')
  }

  printing(text: string): Promise<void> {
    return waitUntil(`it prints ${text}`, () => {
      assert.equal(this.child.exitCode, null, this.output)
      return this.output.includes(text)
    })
  }

  /** Waits for its end, and returns its output. */
  async ended(expectedCode = 0): Promise<string> {
    const [code] = await this.#closed
    assert.equal(code, expectedCode, `${this.child.spawnargs.join(' ')}\n${this.output}`)
    return this.output
  }

  [Symbol.dispose](): void {
    this.child.kill('SIGKILL')
  }
}

export function waitUntil(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  return until(what, holds, WAIT)
}

/** A namespace, which lasts until it is disposed of or this process ends. */
export class Namespace implements Disposable {
  readonly #holder: Program

  private constructor(holder: Program) {
    this.#holder = holder
  }

  static async create(): Promise<Namespace> {
    const holder = new Program([
      'unshare',
      '-n',
      'sh',
      '-c',
      'ip link set lo up; echo ready; exec cat',
    ])
    await holder.printing('ready')
    return new Namespace(holder)
  }

  get pid(): number {
    return this.#holder.child.pid!
  }

  start(...command: readonly string[]): Program {
    return new Program(['nsenter', `--target=${this.pid}`, '-n', ...command])
  }

  shell(script: string): string {
    return shell(script, ['nsenter', `--target=${this.pid}`, '-n'])
  }

  [Symbol.dispose](): void {
    this.#holder[Symbol.dispose]()
  }
}

/** Only for scripts that `runIsolated` started. */
export function shell(script: string, prefix: readonly string[] = []): string {
  const [program, ...words] = [...prefix, 'sh', '-euc', script]
  return execFileSync(program, words, { encoding: 'utf8' })
}

/** Connects this namespace and `clients` to `middle`, where the links are called `server` and `client`. */
export function link(clients: Namespace, middle: Namespace): void {
  assert.doesNotMatch(
    shell('ip -o link show up'),
    /\S/,
    'this script must be started by runIsolated',
  )
  shell(`ip link set lo up
    ip link add eth0 type veth peer name server netns ${middle.pid}
    ip link set eth0 up`)
  clients.shell(`ip link add eth0 type veth peer name client netns ${middle.pid}
    ip link set eth0 up`)
  middle.shell('ip link set server up; ip link set client up')
}
