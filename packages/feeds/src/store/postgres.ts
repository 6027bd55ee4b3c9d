import { setTimeout as sleep } from 'node:timers/promises'

import { StartupError } from '@tsq/daemon'
import type * as Postgres from 'pg'

import { clientClass } from './postgres-client.ts'
import type { Change, Entry, Range, Store } from './store.ts'

const TABLE = 'tsq_feeds'
/** Reads that run at the same time. */
const READERS = 8
const CONNECT_WITHIN_MS = 10_000
/** A process that was killed may still have the lock for a moment. */
const LOCK_TRIES = 5
const LOCK_PAUSE_MS = 200
const CREATE = `
  CREATE TABLE IF NOT EXISTS ${TABLE} (key text COLLATE "C" PRIMARY KEY, value text NOT NULL)
  WITH (autovacuum_vacuum_scale_factor = 0.02, autovacuum_analyze_scale_factor = 0.1)`
const LOCK = `SELECT pg_try_advisory_lock(hashtext('${TABLE}')) AS "isMine"`
const GET = `SELECT key, value FROM ${TABLE} WHERE key = ANY($1)`
const range = (direction: 'ASC' | 'DESC'): string =>
  `SELECT key, value FROM ${TABLE} WHERE key > $1 AND key < $2 ORDER BY key ${direction} LIMIT $3`
/** One statement, and so all of it or nothing. What is there already costs no new row. */
const WRITE = `
  WITH gone AS (DELETE FROM ${TABLE} WHERE key = ANY($1))
  INSERT INTO ${TABLE} AS old SELECT * FROM unnest($2::text[], $3::text[])
  ON CONFLICT (key) DO UPDATE SET value = excluded.value WHERE old.value <> excluded.value`

interface Row {
  readonly key: string
  readonly value: string
}

/**
 * A store in a database of PostgreSQL, for those who have one that is looked after, or more feeds than fit on the disk beside. Everything is written
 * through one connection, which has the lock on the table: who lost it can't write.
 */
export class PostgresStore implements Store {
  readonly #Client: typeof Postgres.Client
  readonly #url: string
  readonly #readers: Postgres.Pool
  #writer: Promise<Postgres.Client> | undefined
  #isClosed = false

  /**
   * Connects, and makes the table.
   *
   * @throws {StartupError} with a sentence for the operator, also where another process uses the table
   */
  static async open(url: string): Promise<PostgresStore> {
    const store = new PostgresStore(await import('pg'), url)
    try {
      const writer = await store.#connected()
      await writer.query(CREATE)
    } catch (error) {
      await store.close()
      const reason = error instanceof AggregateError ? error.errors[0] : error
      const text = `failed to open postgres-url: ${(reason as Error).message}`
      throw new StartupError(text, { cause: error })
    }
    return store
  }

  private constructor(library: typeof Postgres, url: string) {
    this.#Client = clientClass(library)
    this.#url = url
    this.#readers = new library.Pool({ ...this.#settings(), Client: this.#Client, max: READERS })
    // A connection that breaks while nobody uses it is replaced by the next reader.
    this.#readers.on('error', () => {})
  }

  async get(keys: readonly string[]): Promise<(string | undefined)[]> {
    if (keys.length === 0) return []
    const { rows } = await this.#readers.query<Row>({ name: 'get', text: GET, values: [keys] })
    const values = new Map(rows.map(({ key, value }) => [key, value]))
    return keys.map((key) => values.get(key))
  }

  async range({ after, before, limit, isBackward = false }: Range): Promise<Entry[]> {
    const direction = isBackward ? 'DESC' : 'ASC'
    const values = [after, before, limit]
    const query = { name: direction, text: range(direction), values }
    const { rows } = await this.#readers.query<Row>(query)
    return rows.map(({ key, value }) => [key, value])
  }

  async write(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return
    const last = [...new Map(changes)]
    const gone = last.filter(([, value]) => value === undefined).map(([key]) => key)
    const there = last.filter(([, value]) => value !== undefined)
    const values = [gone, there.map(([key]) => key), there.map(([, value]) => value)]
    const writer = await this.#connected()
    await writer.query({ name: 'write', text: WRITE, values })
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    const writer = await this.#writer?.catch(() => undefined)
    // The server takes a moment to notice that the connection is closed. The next process should not wait for that.
    await writer?.query('SELECT pg_advisory_unlock_all()').catch(() => {})
    await Promise.all([this.#readers.end(), writer?.end()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #settings(): object {
    return {
      connectionString: this.#url,
      connectionTimeoutMillis: CONNECT_WITHIN_MS,
      application_name: 'tsq feeds',
      keepAlive: true,
    }
  }

  /** The connection that has the lock; a new one after the last one broke. */
  #connected(): Promise<Postgres.Client> {
    if (this.#writer !== undefined) return this.#writer
    // One that broke may say so more than once, and there is another by then.
    const forget = (): void => {
      if (this.#writer === connecting) this.#writer = undefined
    }
    const connecting = this.#connect(forget)
    connecting.catch(forget)
    this.#writer = connecting
    return connecting
  }

  async #connect(onBroken: () => void): Promise<Postgres.Client> {
    const client = new this.#Client(this.#settings())
    client.on('error', onBroken)
    await client.connect()
    for (let tries = 0; tries < LOCK_TRIES; tries++) {
      if (tries > 0) await sleep(LOCK_PAUSE_MS)
      const { rows } = await client.query<{ isMine: boolean }>(LOCK)
      if (rows[0]?.isMine === true) return client
    }
    await client.end()
    throw new Error(`another process uses the table ${TABLE}; give each tsq feeds its own database`)
  }
}
