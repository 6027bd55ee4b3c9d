import { randomInt } from 'node:crypto'

import { type Logger, silentLogger, StartupError } from '@tsq/daemon'
import {
  expectWritable,
  failIfSkipped,
  INDEX_PLANS,
  PostgresDatabase,
  type PostgresPool,
  type Query,
  skippedRowsOf,
} from '@tsq/postgres'
import type * as Postgres from 'pg'

import { Combiner } from './combiner.ts'
import { Policies } from './postgres-policies.ts'
import type { SharedStore, Swap } from './shared-store.ts'
import type { Change, Entry, Range } from './store.ts'

const TABLE = 'tsq_feeds'
/** Reads that run at the same time. */
const READERS = 8
/** The most keys, and the most rows of ranges, that one query combines. */
const MAX_COMBINED_KEYS = 10_000
const MAX_COMBINED_ROWS = 100_000
/** Fewer ranges, such as those of one page, are faster as parallel queries. */
const MIN_COMBINED_RANGES = 3
const READ_TIMEOUT_MS = 4_000
const WRITE_TIMEOUT_MS = 8_000
/** A prepared statement keeps its plan, which may date from when the table was empty. */
const PLANS = { ...INDEX_PLANS, enable_sort: 'off' }
const INSPECT = `SELECT current_setting('server_encoding') AS encoding, to_regclass('${TABLE}') IS NOT NULL AS "hasTable"`
/** Behind a pooler, another client may have left its own search_path on the session. */
const IN_PATH_OF_ROLE = `SELECT set_config('search_path', NULL, true); SELECT WHERE to_regclass('${TABLE}') IS NOT NULL`
const FOREIGN_PATH = `the pooler's connection has a search_path that hides the table ${TABLE}, probably from another client; recycle its connections, or set the search_path of the role`
/** One transaction. Without the lock, concurrent creations fail on PostgreSQL's own catalog. */
const CREATE = `
  SELECT pg_advisory_xact_lock(hashtext('${TABLE}'), 0);
  CREATE TABLE IF NOT EXISTS ${TABLE} (key text COLLATE "C" PRIMARY KEY, value text NOT NULL)
  WITH (autovacuum_vacuum_scale_factor = 0.02, autovacuum_analyze_scale_factor = 0.1)`
/** A process is present while its session holds this lock. */
const JOIN = `SELECT pg_advisory_lock_shared(hashtext('${TABLE}'), $1)`
const POLL = `SELECT NOT pg_try_advisory_xact_lock(hashtext('${TABLE}'), $1) AS "isPresent",
  row_security_active('${TABLE}') AS "hasPolicies"`
const GET = `SELECT key, value FROM ${TABLE} WHERE key = ANY($1)`
const range = (direction: Direction): string =>
  `SELECT key, value FROM ${TABLE} WHERE key > $1 AND key < $2 ORDER BY key ${direction} LIMIT $3`
/** Sorting is switched off, so the window numbers each range's rows as the index returns them. */
const ranges = (direction: Direction): string => `
  SELECT (wanted.number - 1)::int AS list, found.*
  FROM unnest($1::text[], $2::text[], $3::int[]) WITH ORDINALITY AS wanted (low, high, size, number),
  LATERAL (
    SELECT key, value, (row_number() OVER (ORDER BY key ${direction} ROWS CURRENT ROW) - 1)::int AS place FROM ${TABLE}
    WHERE key > low AND key < high ORDER BY key ${direction} LIMIT size) AS found`
/** On a read-only server, a row with an empty key follows. No real key is empty. */
const RANGE_OF_PRIMARY = `(${range('ASC')}) UNION ALL SELECT '', '' WHERE current_setting('transaction_read_only') = 'on'`
const PUT_IF_ABSENT = `INSERT INTO ${TABLE} VALUES ($1, $2) ON CONFLICT DO NOTHING`
/** Each write is one statement, so it is atomic and holds no lock while it waits for the client. */
const changing = (condition: string, isChecked: boolean): string => `
  gone AS (DELETE FROM ${TABLE} WHERE key = ANY($1) AND ${condition}${isChecked ? ' RETURNING 1' : ''}),
  put AS (
    INSERT INTO ${TABLE} AS old SELECT * FROM unnest($2::text[], $3::text[]) WHERE ${condition}
    ON CONFLICT (key) DO UPDATE SET value = excluded.value WHERE old.value <> excluded.value)`
const ALL_GONE = failIfSkipped(
  'DELETE',
  `(SELECT count(*) FROM ${TABLE} WHERE key = ANY($1)) - (SELECT count(*) FROM gone)`,
)
const WRITE = { name: 'write', text: `WITH ${changing('true', false)} SELECT` }
const CHECKED_WRITE = { text: `WITH ${changing('true', true)} SELECT ${ALL_GONE}` }
const swapping = (isChecked: boolean): string => `
  WITH fence AS (UPDATE ${TABLE} SET value = $6 WHERE key = $4 AND value = $5 RETURNING key),
  ${changing('EXISTS (SELECT FROM fence)', isChecked)}
  SELECT CASE WHEN $7 THEN pg_notify('${TABLE}', '') END${isChecked ? `, ${ALL_GONE}` : ''} FROM fence`
const SWAP = { name: 'swap', text: swapping(false) }
const CHECKED_SWAP = { text: swapping(true) }

interface Row {
  readonly key: string
  readonly value: string
}

type Direction = 'ASC' | 'DESC'

/** A row of one of several ranges. */
interface ListedRow extends Row {
  readonly list: number
  readonly place: number
}

interface PollRow {
  readonly isPresent: boolean
  readonly hasPolicies: boolean
}

/** A store in one table of a PostgreSQL database. Reads that begin in the same tick share queries. */
export class PostgresStore implements SharedStore {
  readonly processId = randomInt(1, 2 ** 31)
  readonly #database: PostgresDatabase
  readonly #readers: PostgresPool
  readonly #writer: PostgresPool
  /** One connection that holds this process's locks and receives notifications, unless a pooler shares it. */
  readonly #session: PostgresPool
  readonly #policies: Policies
  readonly #gets = new Combiner(
    (lists: readonly (readonly string[])[]) => this.#getAll(lists),
    MAX_COMBINED_KEYS,
  )
  readonly #ranges = {
    ASC: new Combiner((all: readonly Range[]) => this.#readRanges('ASC', all), MAX_COMBINED_ROWS),
    DESC: new Combiner((all: readonly Range[]) => this.#readRanges('DESC', all), MAX_COMBINED_ROWS),
  }
  #onWake: (() => void) | undefined
  #closing: Promise<unknown> | undefined

  /**
   * Connects, and creates the table if it does not exist.
   *
   * @throws {StartupError}
   */
  static async open(url: string, logger: Logger = silentLogger()): Promise<PostgresStore> {
    const warn = (text: string): void => logger.warn(`CONFIG: --postgres-url: ${text}`)
    let store: PostgresStore | undefined
    try {
      store = new PostgresStore(
        await PostgresDatabase.open(url, { name: 'tsq feeds', table: TABLE, warn }),
        logger,
      )
      const isInPathOfRole = (await store.#session.query({ text: IN_PATH_OF_ROLE })).length > 0
      const [found] = await store.#session.query<{ encoding: string; hasTable: boolean }>({
        text: INSPECT,
      })
      if (found!.encoding !== 'UTF8') {
        throw new Error(
          `the database has the encoding ${found!.encoding}; create one with ENCODING 'UTF8'`,
        )
      }
      // A second table would start empty, and take writes that the other connections do not see.
      if (!found!.hasTable && isInPathOfRole && store.#session.isPooled)
        throw new Error(FOREIGN_PATH)
      // CREATE needs the privilege even if the table exists.
      if (!found!.hasTable) await store.#writer.query({ text: CREATE })
      await store.isPresent(store.processId)
      if (!store.canWake) {
        logger.info(
          'STORE: connected through a pooler that is not known to be in session mode, so a writer that dies is replaced after 5 s',
        )
      }
    } catch (error) {
      await store?.close()
      const reason = error instanceof AggregateError ? error.errors[0] : error
      const text = `failed to open postgres-url: ${(reason as Error).message}`
      throw new StartupError(text, { cause: error })
    }
    return store
  }

  private constructor(database: PostgresDatabase, logger: Logger) {
    this.#policies = new Policies(TABLE, logger)
    this.#database = database
    this.#readers = database.pool({ size: READERS, timeoutMs: READ_TIMEOUT_MS, settings: PLANS })
    this.#writer = database.pool({ size: 1, timeoutMs: WRITE_TIMEOUT_MS, settings: PLANS })
    this.#session = database.pool({
      size: 1,
      timeoutMs: READ_TIMEOUT_MS,
      settings: PLANS,
      prefersSession: true,
      prepare: async (client, isPooled) => (isPooled ? undefined : this.#join(client)),
    })
  }

  get canWake(): boolean {
    return !this.#session.isPooled
  }

  async get(keys: readonly string[]): Promise<(string | undefined)[]> {
    return keys.length === 0 ? [] : this.#gets.add(keys, keys.length)
  }

  async range(wanted: Range): Promise<Entry[]> {
    const { after, before, limit, isBackward = false, needsPrimary = false } = wanted
    const rows =
      needsPrimary && !isBackward ? await this.#readFromPrimary([after, before, limit]) : undefined
    return rows?.map(entryOf) ?? this.#ranges[isBackward ? 'DESC' : 'ASC'].add(wanted, limit)
  }

  async write(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return
    await this.#change(this.#policies.haveCondition ? CHECKED_WRITE : WRITE, columnsOf(changes))
  }

  async putIfAbsent(key: string, value: string): Promise<string> {
    await this.#writer.query({ text: PUT_IF_ABSENT, values: [key, value] })
    return (await this.get([key]))[0] ?? value
  }

  async swap({ key, expected, next, changes, wakes }: Swap): Promise<boolean> {
    const values = [...columnsOf(changes), key, expected, next, wakes]
    const isChecked = this.#policies.haveCondition
    if (await this.#change(isChecked ? CHECKED_SWAP : SWAP, values)) return true
    // A value never returns, so if it is still the expected one, the UPDATE has skipped its row.
    if (isChecked && (await this.get([key]))[0] === expected)
      throw this.#policies.restricts('UPDATE')
    return false
  }

  /** It also checks this process's own session, and reconnects it if necessary. */
  async isPresent(processId: number): Promise<boolean | undefined> {
    await expectWritable(this.#session)
    const [row] = await this.#session.query<PollRow>({ text: POLL, values: [processId] })
    await this.#policies.inspect(this.#session, row!.hasPolicies)
    if (processId === this.processId || row!.isPresent) return true
    // The other processes probably use the pooler too, and so hold no lock.
    return this.#session.isPooled ? undefined : false
  }

  onServerChange(listener: () => void): void {
    this.#database.onServerChange(listener)
  }

  onWake(listener: () => void): void {
    this.#onWake = listener
  }

  async close(): Promise<void> {
    const pools = [this.#readers, this.#writer, this.#session]
    await (this.#closing ??= Promise.all(pools.map((pool) => pool.close())))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #getAll(lists: readonly (readonly string[])[]): Promise<(string | undefined)[][]> {
    const rows = await this.#read({ name: 'get', text: GET, values: [lists.flat()] })
    const values = new Map(rows.map(entryOf))
    return lists.map((keys) => keys.map((key) => values.get(key)))
  }

  async #readRanges(direction: Direction, all: readonly Range[]): Promise<Entry[][]> {
    const bounds = all.map(({ after, before, limit }) => [after, before, limit])
    // A plan reports the rows that a policy hides as an average over its loops, which could round to none.
    if (all.length < MIN_COMBINED_RANGES || this.#policies.haveCondition) {
      const query = { name: direction, text: range(direction) }
      return Promise.all(
        bounds.map(async (values) => (await this.#read({ ...query, values })).map(entryOf)),
      )
    }
    const rows = await this.#readers.query<ListedRow>({
      name: `all ${direction}`,
      text: ranges(direction),
      values: [0, 1, 2].map((column) => bounds.map((one) => one[column])),
    })
    const lists = all.map((): Entry[] => [])
    for (const row of rows) lists[row.list]![row.place] = entryOf(row)
    return lists
  }

  async #read(query: Query<Row>): Promise<Row[]> {
    if (this.#policies.haveCondition) await this.#policies.expectVisible(this.#readers, query)
    return this.#readers.query<Row>(query)
  }

  /**
   * In a switchover the former primary goes on answering reads, while another process may already write to the new one.
   * It turns read-only first, so the same statement can tell.
   *
   * @returns undefined for a read-only server, after a search for the primary. If none is found, reads stay where they are.
   */
  async #readFromPrimary(values: unknown[]): Promise<Row[] | undefined> {
    const rows = await this.#read({ name: 'primary', text: RANGE_OF_PRIMARY, values })
    if (rows.every(({ key }) => key !== '')) return rows
    // The first attempt may only close an old connection. The next poll reports a failure.
    await expectWritable(this.#writer)
      .catch(() => expectWritable(this.#writer))
      .catch(() => {})
    return undefined
  }

  /** Returns whether the statement gave a row. */
  async #change(statement: Pick<Query, 'name' | 'text'>, values: unknown[]): Promise<boolean> {
    try {
      return (await this.#writer.query({ ...statement, values })).length > 0
    } catch (error) {
      const skipped = skippedRowsOf(error as Error)
      throw skipped === undefined ? error : this.#policies.restricts(skipped.command)
    }
  }

  async #join(client: Postgres.ClientBase): Promise<void> {
    await client.query(JOIN, [this.processId])
    client.on('notification', () => this.#onWake?.())
    await client.query(`LISTEN ${TABLE}`)
  }
}

function entryOf({ key, value }: Row): Entry {
  return [key, value]
}

/** The keys to delete, and the keys and values to put. */
function columnsOf(changes: readonly Change[]): unknown[] {
  const last = [...new Map(changes)]
  const deletions = last.filter(([, value]) => value === undefined).map(([key]) => key)
  const puts = last.filter(([, value]) => value !== undefined)
  return [deletions, puts.map(([key]) => key), puts.map(([, value]) => value)]
}
