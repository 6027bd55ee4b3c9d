// A real container engine for one test file: podman, in the namespaces that isolate.sh makes.

import assert from 'node:assert/strict'
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

import { until } from '@tsq/testing'

import { interopFolder } from '../../folders.ts'
import type { Image } from '../images.ts'
import { requireTools } from '../podman.ts'

export const WAIT = { timeoutMs: 180_000, everyMs: 1_000 }

export interface Outcome {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

export interface ContainerState {
  readonly Running: boolean
  readonly Pid: number
  readonly ExitCode: number
  readonly OOMKilled: boolean
  readonly Health: { readonly Log: readonly { ExitCode: number; Output: string }[] }
}

export class Engine implements AsyncDisposable {
  /** Also for a test's own files. It is removed with the engine. */
  readonly folder = mkdtempSync(join(tmpdir(), 'tsq-engine-'))
  /** Nothing of the caller's environment may point podman or Compose at another engine. */
  readonly #env = {
    PATH: process.env['PATH'],
    HOME: this.folder,
    CONTAINERS_CONF: join(this.folder, 'containers.conf'),
    CONTAINERS_STORAGE_CONF: join(this.folder, 'storage.conf'),
    DOCKER_CONFIG: join(this.folder, 'docker'),
    DOCKER_HOST: `unix://${join(this.folder, 'socket')}`,
  }
  // Detached, so that it can clean up after a runner has killed the test's process group.
  readonly #service = spawn(join(interopFolder, 'deploy/containers/isolate.sh'), [this.folder], {
    // conmon may leave a file named `oom` in its working directory.
    cwd: this.folder,
    env: this.#env,
    detached: true,
  })
  readonly #errors = text(this.#service.stderr)
  readonly #closed = once(this.#service, 'close')

  /** @param images by the names under which they are to be known. */
  static async start(images: Readonly<Record<string, Image>>): Promise<Engine> {
    requireTools('podman', 'runc', 'iptables', 'nsenter', 'ip', 'curl')
    const engine = new Engine()
    try {
      const isReady = await Promise.race([
        once(engine.#service.stdout, 'data').then(() => true),
        engine.#closed.then(() => false),
      ])
      if (!isReady) throw new Error(`podman did not start: ${await engine.#errors}`)
      for (const [alias, { name, archive }] of Object.entries(images)) {
        await engine.podman('load', '--quiet', `--input=${archive}`)
        await engine.podman('tag', name, alias)
      }
      return engine
    } catch (error) {
      engine.#service.stdin.end()
      throw error
    }
  }

  /** Starts a command where a user of the engine would: it sees the published ports. */
  spawn(...command: readonly string[]): ChildProcessWithoutNullStreams {
    const limit = ['timeout', '--kill-after=5', String(WAIT.timeoutMs / 1_000)]
    return spawn(join(this.folder, 'enter'), [...limit, ...command], {
      cwd: this.folder,
      env: this.#env,
    })
  }

  /** Like {@link spawn}, but only in the engine's network. The child is then the command itself, and gets signals. */
  spawnStoppable(...command: readonly string[]): ChildProcessWithoutNullStreams {
    const target = `--target=${readFileSync(join(this.folder, 'pid'), 'utf8').trim()}`
    return spawn('nsenter', [target, '--net', ...command], {
      cwd: this.folder,
      env: this.#env,
      timeout: WAIT.timeoutMs,
    })
  }

  async attempt(...command: readonly string[]): Promise<Outcome> {
    const child = this.spawn(...command)
    child.stdin.end()
    const [stdout, stderr] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    return { code: child.exitCode, stdout, stderr }
  }

  /** Returns the output of a command that must succeed. */
  async run(...command: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(...command)
    assert.equal(code, 0, `${command.join(' ')} exited with ${code}\n${stdout}${stderr}`)
    return stdout.trimEnd()
  }

  podman(...args: readonly string[]): Promise<string> {
    return this.run('podman', ...args)
  }

  async state(container: string): Promise<ContainerState> {
    return JSON.parse(await this.podman('inspect', '--format={{json .State}}', container))
  }

  /** Runs the container's health check once. Returns "healthy" or "unhealthy", and what it printed. */
  async health(container: string): Promise<string> {
    const { code, stderr } = await this.attempt('podman', 'healthcheck', 'run', container)
    assert.ok(code === 0 || code === 1, stderr)
    const { Output } = (await this.state(container)).Health.Log.at(-1)!
    return `${code === 0 ? 'healthy' : 'unhealthy'}: ${Output.trimEnd()}`
  }

  /** Waits until a command's output, or what a function returns, matches. */
  async shows(source: readonly string[] | (() => Promise<string>), pattern: RegExp): Promise<void> {
    let last = ''
    const matches = async (): Promise<boolean> => {
      last = typeof source === 'function' ? await source() : (await this.attempt(...source)).stdout
      return pattern.test(last)
    }
    await until(`the output matches ${pattern}`, matches, WAIT).catch((cause: Error) => {
      throw new Error(`${cause.message}; it was:\n${last.slice(-3_000)}`, { cause })
    })
  }

  /** Runs `steps`, adds the containers' logs to a failure, and removes all containers and volumes. */
  async scenario(steps: () => Promise<void>): Promise<void> {
    try {
      await steps()
    } catch (cause) {
      const script =
        'for c in $(podman ps -a --format={{.Names}}); do echo "--- $c"; podman logs --tail=25 $c 2>&1; done'
      const { stdout } = await this.attempt('sh', '-c', script)
      throw new Error(`${(cause as Error).message}\n${stdout}`, { cause })
    } finally {
      await this.podman('rm', '--all', '--force', '--time=0')
      await this.podman('volume', 'rm', '--all')
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#service.stdin.end()
    const [code] = await this.#closed
    assert.equal(code, 0, `the engine was not removed: ${await this.#errors}`)
  }
}
