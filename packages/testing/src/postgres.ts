// Private PostgreSQL servers and poolers for a test, run from the installed binaries.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, readdirSync, realpathSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { createInterface } from 'node:readline'

import { Client } from 'pg'

import { findFreePort } from './daemons/free-port.ts'
import { missingTool } from './skip.ts'
import { TempFolder } from './temp-folder.ts'
import { until } from './until.ts'

const DEBIAN = '/usr/lib/postgresql'

/** The folder with `initdb` and `postgres`; undefined if they are not installed. */
function programs(): string | undefined {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).toSorted().toReversed() : []
  const folders = [
    ...(process.env['PATH'] ?? '').split(path.delimiter),
    ...versions.map((version) => path.join(DEBIAN, version, 'bin')),
  ]
  return folders.find((folder) =>
    ['initdb', 'postgres'].every((name) => existsSync(path.join(folder, name))),
  )
}

/** Returns the `skip` reason if PostgreSQL is not installed, otherwise false. */
export function postgresMissing(): string | false {
  if (programs() !== undefined) return false
  return missingTool('PostgreSQL', 'apt-get install postgresql')
}

const PGBOUNCER = [...(process.env['PATH'] ?? '').split(path.delimiter), '/usr/sbin']
  .map((folder) => path.join(folder, 'pgbouncer'))
  .find((file) => existsSync(file))

/** Returns the `skip` reason if PgBouncer or PostgreSQL is not installed, otherwise false. */
export function poolerMissing(): string | false {
  if (PGBOUNCER !== undefined) return postgresMissing()
  return missingTool('PgBouncer', 'apt-get install pgbouncer')
}

interface Owner {
  readonly uid: number
  readonly gid: number
}

/** PostgreSQL doesn't run as root. */
function ownerFor(folder: string): Owner | undefined {
  if (process.getuid?.() !== 0) return undefined
  const [uid, gid] = ['-u', '-g'].map((flag) => Number(execFileSync('id', [flag, 'nobody'])))
  const owner = { uid: uid!, gid: gid! }
  chownSync(folder, owner.uid, owner.gid)
  return owner
}

/** A server on a Unix socket in a temporary folder. Its data is deleted on disposal. */
export class TestPostgres implements AsyncDisposable {
  /** The port number of the Unix socket, and the TCP port if the server listens on TCP. */
  readonly port: number
  readonly #folder: TempFolder
  readonly #server: ChildProcess

  /**
   * @param settings such as `port=5432`, which override the defaults.
   * @param files written to the data directory, by name.
   */
  static async start(
    settings: readonly string[] = [],
    files: Readonly<Record<string, string>> = {},
  ): Promise<TestPostgres> {
    const folder = new TempFolder('postgres')
    const options = { ...ownerFor(folder.path), cwd: folder.path }
    const bin = programs() ?? '/usr/bin'
    const data = folder.at('data')
    const init = ['-D', data, '-U', 'tsq', '-A', 'trust', '-E', 'UTF8', '--locale=C', '--no-sync']
    execFileSync(path.join(bin, 'initdb'), init, { ...options, stdio: 'pipe' })
    for (const [name, content] of Object.entries(files)) {
      writeFileSync(path.join(data, name), content, { mode: 0o600 })
      if (options.uid !== undefined) chownSync(path.join(data, name), options.uid, options.gid!)
    }
    return TestPostgres.#run(folder, settings)
  }

  /** A server that also listens on TCP. */
  static async listen(settings: readonly string[] = []): Promise<TestPostgres> {
    return TestPostgres.start([...(await onTcp()), ...settings])
  }

  static async #run(folder: TempFolder, settings: readonly string[]): Promise<TestPostgres> {
    const options = { ...ownerFor(folder.path), cwd: folder.path }
    const bin = programs() ?? '/usr/bin'
    const data = folder.at('data')
    const server = spawn(
      path.join(bin, 'postgres'),
      [
        '-D',
        data,
        '-k',
        folder.path,
        '-c',
        'listen_addresses=',
        '-c',
        'fsync=off',
        ...settings.flatMap((one) => ['-c', one]),
      ],
      { ...options, stdio: ['ignore', 'ignore', 'pipe'] },
    )
    const port = settings.findLast((one) => one.startsWith('port='))?.slice('port='.length)
    const postgres = new TestPostgres(folder, server, Number(port ?? 5432))
    for await (const line of createInterface({ input: server.stderr })) {
      if (/ready to accept (?:read-only )?connections/.test(line)) break
    }
    server.stderr.resume()
    return postgres
  }

  private constructor(folder: TempFolder, server: ChildProcess, port: number) {
    this.port = port
    this.#folder = folder
    this.#server = server
  }

  get url(): string {
    const port = this.port === 5432 ? '' : `&port=${this.port}`
    return `postgres://tsq@localhost/postgres?host=${encodeURIComponent(this.#folder.path)}${port}`
  }

  /** Runs an SQL statement, and returns its rows. */
  query<Row extends object>(text: string): Promise<Row[]> {
    return queryOnce(this.url, text)
  }

  /** Starts a streaming standby, which listens on TCP. */
  async standby(): Promise<TestPostgres> {
    const folder = new TempFolder('postgres')
    const source = ['-h', this.#folder.path, '-p', String(this.port), '-U', 'tsq']
    execFileSync(
      // The PATH may have links to only some of the programs.
      path.join(realpathSync(path.join(programs()!, 'postgres')), '../pg_basebackup'),
      [...source, '-D', folder.at('data'), '-R', '--checkpoint=fast', '--no-sync'],
      { ...ownerFor(folder.path), cwd: folder.path, stdio: 'pipe' },
    )
    return TestPostgres.#run(folder, await onTcp())
  }

  /** Changes a setting in all sessions. */
  async configure(name: string, value: string): Promise<void> {
    await this.query(`ALTER SYSTEM SET ${name} = '${value}'`)
    await this.query('SELECT pg_reload_conf()')
    const text = `SELECT WHERE current_setting('${name}') = '${value}'`
    await until(`${name} is set`, async () => (await this.query(text)).length > 0)
  }

  /** Immediate shutdown: drops the connections and skips the checkpoint. */
  crash(): Promise<void> {
    return end(this.#server, 'SIGQUIT')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.crash()
    this.#folder[Symbol.dispose]()
  }
}

type PoolMode = 'session' | 'transaction' | 'statement'

/** PgBouncer in front of a server that listens on TCP. */
export class TestPooler implements AsyncDisposable {
  readonly url: string
  readonly #folder = new TempFolder('pgbouncer')
  readonly #port: number
  readonly #size: number
  readonly #mode: PoolMode
  #process: ChildProcess | undefined

  /** @param size the number of server connections. */
  static async start(
    server: TestPostgres,
    size: number,
    mode: PoolMode = 'transaction',
  ): Promise<TestPooler> {
    const pooler = new TestPooler(await findFreePort(), size, mode)
    await pooler.restart(server)
    return pooler
  }

  private constructor(port: number, size: number, mode: PoolMode) {
    this.#port = port
    this.#size = size
    this.#mode = mode
    this.url = `postgres://tsq@127.0.0.1:${port}/postgres`
  }

  query<Row extends object>(text: string): Promise<Row[]> {
    return queryOnce(this.url, text)
  }

  /** Kills it, and starts it again on the same port. */
  async restart(server: TestPostgres): Promise<void> {
    await end(this.#process, 'SIGKILL')
    const options = { ...ownerFor(this.#folder.path), stdio: 'ignore' } as const
    this.#process = spawn(PGBOUNCER!, [this.#configure(server)], options)
    const connects = (): Promise<boolean> => this.query('SELECT').then(Boolean, () => false)
    await until('PgBouncer accepts connections', connects)
  }

  /** Sends later transactions to another server, while its clients stay connected. */
  redirect(server: TestPostgres): void {
    this.#configure(server)
    this.#process!.kill('SIGHUP')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await end(this.#process, 'SIGKILL')
    this.#folder[Symbol.dispose]()
  }

  #configure(server: TestPostgres): string {
    const [file, users] = [this.#folder.at('pgbouncer.ini'), this.#folder.at('users')]
    writeFileSync(users, '"tsq" ""\n')
    const lines = [
      '[databases]',
      `postgres = host=127.0.0.1 port=${server.port}`,
      '[pgbouncer]',
      'listen_addr = 127.0.0.1',
      `listen_port = ${this.#port}`,
      'unix_socket_dir =',
      'auth_type = trust',
      'admin_users = tsq',
      `auth_file = ${users}`,
      `pool_mode = ${this.#mode}`,
      `default_pool_size = ${this.#size}`,
      'server_login_retry = 1',
    ]
    writeFileSync(file, `${lines.join('\n')}\n`)
    return file
  }
}

/** A URL that lists servers which listen on TCP. */
export function urlOfAll(...servers: readonly TestPostgres[]): string {
  return `postgres://tsq@${servers.map(({ port }) => `127.0.0.1:${port}`).join()}/postgres`
}

/** A planned switchover that leaves the former primary running, read-only. */
export async function switchOver(primary: TestPostgres, standby: TestPostgres): Promise<void> {
  await primary.configure('default_transaction_read_only', 'on')
  const [now] = await primary.query<{ at: string }>('SELECT now()::text AS at')
  const earlier = `SELECT FROM pg_stat_activity WHERE xact_start < '${now!.at}' AND usename IS NOT NULL`
  await until('earlier transactions end', async () => (await primary.query(earlier)).length === 0)
  await untilReplayed(primary, standby)
  await standby.query('SELECT pg_promote()')
}

export async function untilReplayed(primary: TestPostgres, standby: TestPostgres): Promise<void> {
  const [row] = await primary.query<{ lsn: string }>('SELECT pg_current_wal_lsn() AS lsn')
  const text = `SELECT WHERE pg_last_wal_replay_lsn() >= '${row!.lsn}'`
  await until('the standby has everything', async () => (await standby.query(text)).length > 0)
}

async function onTcp(): Promise<string[]> {
  return ['listen_addresses=127.0.0.1', `port=${await findFreePort()}`]
}

async function queryOnce<Row extends object>(url: string, text: string): Promise<Row[]> {
  const client = new Client({ connectionString: url })
  await client.connect()
  try {
    return (await client.query<Row>(text)).rows
  } finally {
    await client.end()
  }
}

async function end(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
  const ended = once(child, 'exit')
  child.kill(signal)
  await ended
}
