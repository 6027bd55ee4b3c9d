import type * as Postgres from 'pg'

import { parsePostgresUrl, type PostgresConfig } from './config.ts'
import { type PoolContext, type PoolOptions, PostgresPool } from './pool.ts'
import { CurrentServer } from './server.ts'
import { PostgresTargets } from './targets.ts'

export interface DatabaseOptions {
  /** Shown in `pg_stat_activity`, unless the URL has another. */
  readonly name: string
  /** The table with the program's data, as in SQL. */
  readonly table: string
  /** Takes what there is to say about the URL. */
  readonly warn: (text: string) => void
}

const LOOKUP_TIMEOUT_MS = 8_000
/** The SQLSTATEs of a database that does not exist or that the role may not use, and PgBouncer's words for it. */
const NO_ACCESS = /^(?:3D000|28...|42501) |no such database/

/** The database that a URL names. All its pools use the same server. */
export class PostgresDatabase {
  readonly #context: PoolContext
  readonly #options: DatabaseOptions
  #chosen: Promise<string> | undefined

  /** Does not connect yet. @throws {Error} for an invalid URL, or one that asks for protection that cannot be given. */
  static async open(url: string, options: DatabaseOptions): Promise<PostgresDatabase> {
    const config = parsePostgresUrl(url)
    for (const warning of config.warnings) options.warn(warning)
    return new PostgresDatabase(await import('pg'), config, options)
  }

  private constructor(library: typeof Postgres, config: PostgresConfig, options: DatabaseOptions) {
    this.#options = options
    this.#context = {
      library,
      config,
      targets: new PostgresTargets(config),
      server: new CurrentServer(config.hasSeveralHosts),
      name: options.name,
      database: () =>
        (this.#chosen ??= this.#choose().catch((error: unknown) => {
          this.#chosen = undefined
          throw error
        })),
    }
  }

  /** Whether the URL has `pool_mode=statement`. */
  get isStatementMode(): boolean {
    return this.#context.config.isStatementMode
  }

  pool(options: PoolOptions): PostgresPool {
    return new PostgresPool(this.#context, options)
  }

  /** @param listener called before any result from another server, or from a restarted one. */
  onServerChange(listener: () => void): void {
    this.#context.server.onChange = listener
  }

  /** A table in the database that the path names stays in use, since the other database would start empty. */
  async #choose(): Promise<string> {
    const { database, formerDatabase } = this.#context.config
    if (database === formerDatabase) return database
    const isInBoth = await this.#hasTable(database)
    if (!(await this.#hasTable(formerDatabase))) return database
    const { table, warn } = this.#options
    const ignored = isInBoth ? `the one in "${database}"` : `the database "${database}"`
    warn(
      `using the table ${table} in the database "${formerDatabase}", where it already exists, and not ${ignored}; to choose, name the database in the URL's path only`,
    )
    return formerDatabase
  }

  async #hasTable(database: string): Promise<boolean> {
    const { config } = this.#context
    // A refusal here says nothing about the targets of the other pools.
    const own = { targets: new PostgresTargets(config), database: async () => database }
    const options = { size: 1, timeoutMs: LOOKUP_TIMEOUT_MS }
    const pool = new PostgresPool({ ...this.#context, ...own }, options)
    try {
      const text = 'SELECT WHERE to_regclass($1) IS NOT NULL'
      return (await pool.query({ text, values: [this.#options.table] })).length > 0
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      if (NO_ACCESS.test(`${code} ${message}`)) return false
      throw error
    } finally {
      await pool.close()
    }
  }
}
