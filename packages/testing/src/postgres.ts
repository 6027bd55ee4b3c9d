// A private PostgreSQL server for a test, run from the installed binaries.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, readdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { createInterface } from 'node:readline'

import { Client } from 'pg'

import { missingTool } from './skip.ts'
import { TempFolder } from './temp-folder.ts'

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
    const postgres = new TestPostgres(folder, server)
    for await (const line of createInterface({ input: server.stderr })) {
      if (line.includes('ready to accept connections')) break
    }
    server.stderr.resume()
    return postgres
  }

  private constructor(folder: TempFolder, server: ChildProcess) {
    this.#folder = folder
    this.#server = server
  }

  get url(): string {
    return `postgres://tsq@localhost/postgres?host=${encodeURIComponent(this.#folder.path)}`
  }

  /** Runs an SQL statement. */
  async query(text: string): Promise<void> {
    const client = new Client({ connectionString: this.url })
    await client.connect()
    await client.query(text)
    await client.end()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = once(this.#server, 'exit')
    // Immediate shutdown: drops the connections and skips the checkpoint.
    this.#server.kill('SIGQUIT')
    await ended
    this.#folder[Symbol.dispose]()
  }
}
