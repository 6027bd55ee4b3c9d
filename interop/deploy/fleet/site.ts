// A network without a route outside, and machines in it that run systemd and sshd.

import assert from 'node:assert/strict'
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'

import { TempFolder, until } from '@tsq/testing'

import { makeOnce, ToolMissingError } from '../../build.ts'
import { cacheFolder, interopFolder } from '../../folders.ts'
import { requireTools } from '../podman.ts'

const BRIDGE =
  'ip link add site type bridge; ip address add 10.0.0.1/24 dev site; ip link set site up; ip link set lo up'
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin'

/** Unpacked, since installing the package would start a server on this machine. */
function unpackSshd(): Promise<string> {
  return makeOnce(join(cacheFolder, 'sshd'), async (output) => {
    mkdirSync(output)
    const script =
      'apt-get download -qq openssh-server libwrap0; for file in *.deb; do dpkg-deb -x $file .; done'
    execFileSync('sh', ['-ec', script], { cwd: output, stdio: 'pipe' })
  })
}

export class Machine {
  readonly #folder: string
  readonly #keeper: ChildProcessWithoutNullStreams
  readonly #closed: Promise<unknown>

  constructor(folder: string, keeper: ChildProcessWithoutNullStreams) {
    this.#folder = folder
    this.#keeper = keeper
    this.#closed = once(keeper, 'close')
    keeper.stderr.pipe(process.stderr)
  }

  /** Where this process finds a file of the machine. */
  at(file: string): string {
    return join(this.#folder, 'root', file)
  }

  /** Starts a script as root. Its output includes the errors. */
  spawn(script: string): ChildProcessWithoutNullStreams {
    const target = `--target=${readFileSync(join(this.#folder, 'pid'), 'utf8').trim()}`
    const shell = ['bash', '-ec', `exec 2>&1; cd\n${script}`]
    const spaces = ['--mount', '--net', '--pid', '--ipc', '--uts']
    return spawn('nsenter', [target, ...spaces, ...shell], { env: { PATH, HOME: '/root' } })
  }

  async attempt(
    script: string,
    onLine?: (line: string) => void,
  ): Promise<{ code: number | null; output: string }> {
    const child = this.spawn(script)
    child.stdin.end()
    let output = ''
    createInterface({ input: child.stdout }).on('line', (line) => {
      output += `${line}\n`
      onLine?.(line)
    })
    await once(child, 'close')
    return { code: child.exitCode, output }
  }

  async run(script: string): Promise<string> {
    const { code, output } = await this.attempt(script)
    assert.equal(code, 0, `${script}\n${output}`)
    return output
  }

  /** Kills every process, and deletes the disk. */
  async destroy(): Promise<void> {
    this.#keeper.stdin.end()
    await this.#closed
  }
}

export class Site implements AsyncDisposable {
  readonly folder = new TempFolder('fleet')
  readonly #holder = spawn('unshare', ['--net', 'sh', '-ec', `${BRIDGE}; echo ready; exec cat`])
  readonly #machines: Machine[] = []
  readonly #programs: ChildProcessWithoutNullStreams[] = []

  static async start(): Promise<Site> {
    if (process.getuid?.() !== 0) throw new ToolMissingError('Namespaces need root.')
    requireTools('systemctl', 'ssh', 'ssh-keygen', 'nsenter', 'ip', 'apt-get', 'openssl')
    const sshd = await unpackSshd()
    const site = new Site()
    await once(site.#holder.stdout, 'data')
    execFileSync('cp', ['-a', sshd, site.folder.at('ssh')])
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', site.folder.at('ssh/key')])
    return site
  }

  /** Starts a program at the address 10.0.0.1. It ends with the site. */
  spawn(...command: readonly string[]): ChildProcessWithoutNullStreams {
    const child = spawn('nsenter', [`--target=${this.#holder.pid}`, '--net', ...command])
    this.#programs.push(child)
    return child
  }

  async boot(address: string): Promise<Machine> {
    const folder = mkdtempSync(this.folder.at('tsq-machine-'))
    const script = join(interopFolder, 'deploy/fleet/machine.sh')
    const command = [`--target=${this.#holder.pid}`, '--net', script, folder, address]
    // Detached, so that it can clean up after a runner has killed the test's process group.
    const keeper = spawn('nsenter', [...command, this.folder.at('ssh')], { detached: true })
    const machine = new Machine(folder, keeper)
    this.#machines.push(machine)
    const isUp = async (): Promise<boolean> => {
      const probe = this.spawn('ssh-keyscan', '-T', '1', '-t', 'ed25519', address)
      return (await text(probe.stdout)) !== ''
    }
    await until(`${address} accepts SSH`, isUp, { timeoutMs: 30_000, everyMs: 200 })
    return machine
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const program of this.#programs) program.kill('SIGKILL')
    await Promise.all(this.#machines.map((machine) => machine.destroy()))
    this.#holder.stdin.end()
    this.folder[Symbol.dispose]()
  }
}
