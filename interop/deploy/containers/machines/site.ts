// Containers that run systemd and sshd, and the operator's computer from which the guide is followed.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import type * as Markdown from '../../../../scripts/manual/markdown.ts'
import type * as Packages from '../../../../scripts/release/packages.ts'
import { repositoryFolder } from '../../../folders.ts'
import type { Engine } from '../engine.ts'

const { codeBlocks } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/markdown.js')
)) as typeof Markdown
const { packAll } = (await import(
  join(repositoryFolder, 'scripts/dist/release/packages.js')
)) as typeof Packages

export const guide = (language: string, page = 'machines'): string[] =>
  codeBlocks(`docs/guides/run/${page}.md`, language)

const MACHINES = { a: '10.0.0.11', b: '10.0.0.12', c: '10.0.0.13', d: '10.0.0.14', e: '10.0.0.15' }
export const [INIT, INSTALL, CHECK] = guide('sh') as [string, string, string]
export const AS_APP = 'export TSQ_CLI_CONNECTION_FILE=$PWD/tsq-cluster/app/connection.toml\n'
const AS_ADMIN = `${CHECK.split('\n')[0]}\n`

type Machine = keyof typeof MACHINES

export function on(container: Machine | 'computer', script: string): string[] {
  return ['podman', 'exec', container, 'bash', '-ec', script]
}

export class Site {
  readonly engine: Engine
  /** The working directory of the computer. */
  readonly #work: string

  constructor(engine: Engine) {
    this.engine = engine
    this.#work = join(engine.folder, 'work')
  }

  /** A file of the cluster's folder. */
  at(name: string): string {
    return join(this.#work, 'tsq-cluster', name)
  }

  /** Runs a script on the computer, after step 3. */
  shell(script: string): Promise<string> {
    return this.on('computer', AS_ADMIN + script)
  }

  on(container: Machine | 'computer', script: string): Promise<string> {
    return this.engine.run(...on(container, script))
  }

  /** Runs a verb of `tsq cluster`, and then the steps that it prints. */
  async change(verb: string): Promise<string> {
    const printed = await this.shell(`tsq cluster ${verb}`)
    return this.shell(printed.match(/^ +scp .*/gm)!.join('\n'))
  }

  async boot(name: Machine): Promise<void> {
    const { engine } = this
    const network = ['--network=site', `--ip=${MACHINES[name]}`, `--hostname=${name}`]
    // Without SYS_ADMIN, systemd would skip the units' protections in a container.
    const systemd = ['--systemd=always', '--cap-add=SYS_ADMIN,AUDIT_WRITE']
    // Podman would keep the journal in memory.
    const journal = `--volume=${mkdtempSync(join(engine.folder, 'journal-'))}:/var/log/journal`
    const disk = mkdtempSync(join(engine.folder, 'disk-'))
    await engine.run('mount', '-t', 'tmpfs', '-o', 'size=1g,mode=755', 'tmpfs', disk)
    await engine.podman(
      'run',
      '--detach',
      `--name=${name}`,
      ...network,
      ...systemd,
      journal,
      `--volume=${disk}:/var/lib`,
      'host',
    )
    await engine.shows(on(name, 'systemctl is-active ssh'), /^active/)
  }

  /** Starts three empty machines, and the computer with tsq. */
  async prepare(): Promise<void> {
    const { engine } = this
    mkdirSync(this.#work)
    await packAll(this.#work)
    await engine.podman('network', 'create', '--subnet=10.0.0.0/24', 'site')
    for (const name of ['a', 'b', 'c'] as const) await this.boot(name)
    const folders = [
      `--volume=${this.#work}:/work`,
      `--volume=${repositoryFolder}:${repositoryFolder}:ro`,
      '--workdir=/work',
    ]
    await engine.podman(
      'run',
      '-d',
      '--name=computer',
      '--network=site',
      ...folders,
      'host',
      'sleep',
      'inf',
    )
    await this.on('computer', 'npm install --global ./tsq-[0-9]*.tgz')
  }

  async followGuide(): Promise<void> {
    await this.prepare()
    await this.install()
  }

  /** Follows steps 1 to 3. */
  async install(): Promise<void> {
    await this.on('computer', INIT.replace('100GB', '1GB'))
    const installed = await this.on('computer', `exec 2>&1\n${INSTALL}`)
    assert.equal(installed.match(/\d is installed/g)?.length, 3, installed)
    const [lines] = codeBlocks('docs/reference/producers-and-consumers.md', 'js')
    const options = `${lines}export { options }`
    writeFileSync(this.at('options.mjs'), options)
    await this.settles()
  }

  /** Repeats step 3 until it succeeds. */
  settles(nodes = 3): Promise<void> {
    const healthy = `(.* OK .* open\n){${nodes}}[^]*3 of 3 servers[^]*\nhealthy.*\nexit 0`
    return this.engine.shows(
      on('computer', `exec 2>&1; set +e\n${CHECK}echo exit $?; sleep 2`),
      new RegExp(healthy),
    )
  }

  /** Waits until the log of the workload matches. */
  logs(topic: string, role: 'publish' | 'consume', pattern: RegExp): Promise<void> {
    return this.engine.shows(async () => this.#log(topic, role), pattern)
  }

  /**
   * Publishes during `action`, and consumes afterwards. Nothing may be lost, and on the partitioned topic nothing stored
   * twice or out of order. Returns the number of messages.
   */
  async survives(topic: string, action: () => Promise<unknown>, bytes = 0): Promise<number> {
    await this.shell(`${AS_APP}
      tsq topic set ${topic} partitions=3 order_by=key dedupe_by=id dedupe_for=1h
      tsq topic create ${topic}.plain
      for topic in ${topic} ${topic}.plain; do tsq channel create $topic billing; done`)
    const stop = (role: string): void => writeFileSync(this.at(`${topic}.${role}.stop`), '')
    const messages = (role: string): string[][] =>
      Array.from(this.#log(topic, role).matchAll(/^message (.*)\n/gm), ([, line]) =>
        line!.split(' '),
      )
    try {
      await this.#start(topic, 'publish', bytes)
      await this.logs(topic, 'publish', new RegExp(`^message ${topic}/0/5$`, 'm'))
      await action()
      stop('publish')
      await this.#start(topic, 'consume', 0)
      await this.logs(topic, 'publish', /^done/m)
      await this.engine.shows(async () => {
        const delivered = new Set(messages('consume').map(([body]) => body))
        return messages('publish')
          .filter(([body]) => !delivered.has(body))
          .join()
      }, /^$/)
    } finally {
      stop('publish')
      stop('consume')
    }
    await this.logs(topic, 'consume', /^done/m)
    checkOrder(messages('consume').filter(([body]) => body!.startsWith(`${topic}/`)))
    await this.shell(`tsq topic delete --yes ${topic}; tsq topic delete --yes ${topic}.plain`)
    return messages('publish').length
  }

  async #start(topic: string, role: string, bytes: number): Promise<void> {
    const command = `node ${join(import.meta.dirname, 'workload.js')} ${role} ${topic} ${bytes}`
    await this.shell(`cd tsq-cluster; exec &>${topic}.${role}.log; setsid -f ${command}`)
  }

  #log(topic: string, role: string): string {
    return readFileSync(this.at(`${topic}.${role}.log`), 'utf8')
  }
}

/** A redelivery has the same message id. */
function checkOrder(deliveries: readonly string[][]): void {
  const ids = new Map<string, string>()
  for (const [body = '', id = ''] of deliveries) {
    assert.equal(ids.get(body) ?? id, id, `${body} is stored twice`)
    const previous = body.replace(/\d+$/, (n) => String(Number(n) - 1))
    assert.ok(body.endsWith('/0') || ids.has(previous), `${body} is out of order`)
    ids.set(body, id)
  }
}
