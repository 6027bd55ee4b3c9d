// A user's machine: an empty project and an empty global prefix, outside the checkout.

import assert from 'node:assert/strict'
import { exec } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

import { DaemonProcess, TempFolder, until } from '@tsq/testing'

import type * as Examples from '../../scripts/manual/examples.ts'
import { repositoryFolder } from '../folders.ts'
import { installRuntime } from './node-versions.ts'

const COMMAND_TIMEOUT_MS = 10 * 60_000

/** The first block of the guide to installing. The README repeats its first lines. */
export const INSTALL_COMMANDS: readonly string[] = /```sh\n([^]*?)\n```/
  .exec(readFileSync(join(repositoryFolder, 'docs/guides/start/install.md'), 'utf8'))![1]!
  .split('\n')

interface Daemon {
  readonly name: string
  readonly host: string
  readonly tcp?: number
  readonly http?: number
}

function application(library: string): string {
  return `
import { Consumer, Producer } from '${library}'

const nsqd = process.argv[2]
const producer = new Producer({ nsqd })
await producer.publish('orders', 'order 1')
await producer.close()
const consumer = new Consumer({ topic: 'orders', channel: 'billing', nsqd, snappy: true })
consumer.run(async (message) => {
  console.log(message.text())
  setImmediate(() => consumer.close())
})
`
}

export class Machine {
  readonly folder = new TempFolder('release')
  /** Everything that commands and daemons have printed. */
  output = ''
  readonly #env: Record<string, string>

  constructor(node = process.execPath) {
    const { folder } = this
    // `npm run` puts the checkout's commands on the PATH.
    const inherited = process.env['PATH']!.split(':').filter(
      (one) => !one.startsWith(repositoryFolder),
    )
    this.#env = {
      PATH: [
        folder.at('npm'),
        folder.at('app/node_modules/.bin'),
        folder.at('global/bin'),
        dirname(node),
        ...inherited,
      ].join(':'),
      XDG_CACHE_HOME: folder.at('caches'),
      TSQ_GIT: `git+file://${repositoryFolder}`,
      npm_config_prefix: folder.at('global'),
      npm_config_audit: 'false',
      npm_config_prefer_offline: 'true',
      npm_config_update_notifier: 'false',
    }
    mkdirSync(folder.at('app'))
    this.write('package.json', '{"private":true}')
  }

  /** Later commands use this major version of npm. */
  async useNpm(major: string): Promise<void> {
    const npm = await installRuntime(`npm-${major}`, 'npm', `npm@${major}`)
    mkdirSync(this.folder.at('npm'))
    symlinkSync(join(npm, 'bin/npm-cli.js'), this.folder.at('npm/npm'))
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(this.folder.at(`app/${file}`)), { recursive: true })
    writeFileSync(this.folder.at(`app/${file}`), text)
  }

  /** Runs a shell command in the project and returns its standard output. */
  async run(command: string): Promise<string> {
    const env = { ...process.env, ...this.#env }
    const options = { cwd: this.folder.at('app'), env, timeout: COMMAND_TIMEOUT_MS }
    const { stdout, stderr } = await promisify(exec)(command, options)
    this.output += stdout + stderr
    return stdout
  }

  /** Starts `tsq up`, sends a message through it with a library, and starts feeds on it. */
  async useCluster(library: string): Promise<void> {
    const data = this.folder.at('data')
    await using cluster = this.#start('up', `--data=${data}`, '--base-port=0')
    await until('tsq up is ready', () => cluster.output.includes('tsq pub'))
    const { daemons } = JSON.parse(readFileSync(join(data, 'tsq-up.json'), 'utf8')) as {
      readonly daemons: readonly Daemon[]
    }
    const { host, tcp } = daemons.find(({ name }) => name === 'nsqd-1')!
    this.write('main.mjs', application(library))
    assert.equal(await this.run(`node main.mjs ${host}:${tcp}`), 'order 1\n')
    const { http } = daemons.find(({ name }) => name === 'nsqadmin')!
    assert.match(await (await fetch(`http://${host}:${http}/`)).text(), /id="root"/)
    // A pattern loads the regular expression library, which is not in the bundle. The next
    // cluster has the same data path, so the message must stay out of the application's topic.
    this.write('lines', '{"t":"1000","cmd":"PUB","topic":"replayed","messages":[{"body":"x"}]}')
    await this.run(`tsq replay --to=${host}:${tcp} '--topics=re[a-z]+' lines`)
    await this.#useFeeds(`${host}:${tcp}`)
    assert.equal((await cluster.stop()).code, 0, cluster.output)
    this.output += cluster.output
  }

  /** Runs the README's programs with the package that the project has installed. */
  async runReadmeExamples(): Promise<void> {
    const { README_EXAMPLES, runExamples } = (await import(
      join(repositoryFolder, 'scripts/dist/manual/examples.js')
    )) as typeof Examples
    const tsq = this.folder.at('app/node_modules/.bin/tsq')
    await runExamples(this.folder.at('app/readme'), tsq, README_EXAMPLES)
  }

  async #useFeeds(nsqd: string): Promise<void> {
    const flags = [`--nsqd-tcp-address=${nsqd}`, '--http-address=127.0.0.1:0']
    await using feeds = this.#start('feeds', ...flags, `--data-path=${this.folder.path}`)
    await feeds.listening()
    const feed = '/api/v1.0/feed/user/ann/'
    const { status, text } = await feeds.post(
      feed,
      '{"actor":"ann","verb":"post","object":"first"}',
    )
    assert.equal(status, 201, text)
    assert.match(await feeds.get(feed), /"object":"first"/)
    await feeds.end('SIGTERM')
    // No server has a socket in this folder. The error shows that the PostgreSQL client was loaded.
    const url = `postgres:///feeds?host=${this.folder.path}`
    await assert.rejects(
      this.run(`tsq feeds ${flags.join(' ')} '--postgres-url=${url}'`),
      /ENOENT.*PGSQL/,
    )
  }

  #start(...args: readonly string[]): DaemonProcess {
    const variables = Object.entries(this.#env).map(([name, value]) => `${name}=${value}`)
    // DaemonProcess reads only standard error.
    return new DaemonProcess(
      ['env', ...variables, 'sh', '-c', 'exec tsq "$@" >&2', 'sh', ...args],
      ['HTTP'],
    )
  }

  [Symbol.dispose](): void {
    this.folder[Symbol.dispose]()
  }
}
