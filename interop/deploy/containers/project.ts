// One of the Compose files on an engine, with the monitoring profile.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { composeCommand } from '../compose.ts'
import type { Engine } from './engine.ts'

const CHECK_EVERY_MS = 1_000

export class Project {
  readonly engine: Engine
  readonly network: string
  /** Compose's command line, up to the subcommand. */
  readonly command: readonly string[]
  readonly #name: string

  /** @param name the `name` in the file. */
  constructor(engine: Engine, file: string, name: string) {
    this.engine = engine
    this.network = `${name}_default`
    this.#name = name
    this.command = [...composeCommand(file), '--profile=monitoring']
  }

  container(service: string): string {
    return `${this.#name}-${service}-1`
  }

  compose(...args: readonly string[]): Promise<string> {
    return this.engine.run(...this.command, ...args)
  }

  /** `up --wait`. Podman leaves the timing of health checks to systemd, so they are triggered from here. */
  async up(...flags: readonly string[]): Promise<void> {
    const up = this.compose('up', '--wait', '--pull=never', ...flags)
    const hasEnded = up.then(
      () => true,
      () => true,
    )
    const checks =
      'podman ps --quiet --filter=health=starting | xargs -r -n1 podman healthcheck run'
    while (!(await Promise.race([hasEnded, sleep(CHECK_EVERY_MS, false)]))) {
      await this.engine.attempt('sh', '-c', checks)
    }
    await up
  }

  /** Kills a service's processes as a crash would, and waits until the engine has restarted it. */
  async crash(service: string): Promise<void> {
    const container = this.container(service)
    const { Pid } = await this.engine.state(container)
    await this.engine.run('kill', '-KILL', String(Pid))
    const format = '--format={{.RestartCount}} {{.State.Running}}'
    await this.engine.shows(['podman', 'inspect', format, container], /^1 true/)
  }

  /** Stops every service, checks that none had to be killed, and removes all but the volumes. */
  async down(): Promise<void> {
    await this.compose('stop')
    const format = '--format={{.Names}} {{.ExitCode}}'
    const exits = (await this.engine.podman('ps', '--all', format)).split('\n')
    assert.deepEqual(
      exits.filter((line) => !line.endsWith(' 0')),
      [],
    )
    await this.compose('down')
  }

  /** Waits until `tsq status` in nsqd-1 lists this many healthy nodes, and reports no error or warning. */
  settles(nodes: number): Promise<void> {
    const status = ['podman', 'exec', this.container('nsqd-1'), 'tsq', 'status']
    return this.engine.shows(
      async () => {
        const { code, stdout } = await this.engine.attempt(...status)
        return `exit ${code}, ${stdout.match(/^nsqd-\d:4151 +OK /gm)?.length} nodes\n${stdout}`
      },
      new RegExp(`^exit 0, ${nodes} nodes`),
    )
  }
}
