// The outbox's one connection, and the advisory lock of the active relay.
//
// The lock belongs to the session, if the connection has one of its own. Otherwise it belongs to a transaction, which
// the relay commits and begins again after each batch. Both kinds have the same key, so they exclude each other. A
// pooler in statement mode allows neither, so there a relay stays inactive unless its URL states that mode. It is then
// active whenever no other holds the lock.

import { setTimeout as sleep } from 'node:timers/promises'

import {
  expectWritable,
  INDEX_PLANS,
  PostgresDatabase,
  type PostgresPool,
  type PostgresTransaction,
  type Query,
  type Queryable,
} from '@tsq/postgres'

import { OutboxDatabaseError } from './database-error.ts'
import { quoted } from '../names.ts'

export const LOCK_CLASS = "hashtext('tsq_outbox')"
const TIMEOUT_MS = 30_000
const RELAY_SETTINGS = {
  // The statistics usually describe an empty table, and a backlog must not be scanned for each batch.
  settings: INDEX_PLANS,
  // A frozen relay loses its lock. A running one queries every second.
  sessionSettings: { idle_session_timeout: 10_000 },
  prefersSession: true,
}
/** A relay behind a pooler is without its lock between two transactions, so one look does not show that there is none. */
const LOOKS = 12
const LOOK_PAUSE_MS = 15
/** A transaction keeps a pooler's connection from the application, and the table from a migration. */
const MAX_HELD_MS = 1_000
/** PgBouncer's refusal of a transaction, in current and earlier versions. */
const STATEMENT_MODE = /statement pooling mode|long transactions not allowed/i
/** The SQLSTATEs of a bad cast, an unset parameter and RAISE, as from a policy that expects a tenant. */
const FAILED_EXPRESSION = /^(?:22|42704|P0)/

export interface SessionOptions {
  readonly url: string
  readonly table: string
  /** Takes what there is to say about the URL. */
  readonly warn: (text: string) => void
  /** For a relay: called when it gets or loses the lock. */
  readonly onLock?: (isLocked: boolean) => void
}

/** Runs one call at a time. They all throw {@link OutboxDatabaseError}. */
export class OutboxSession implements AsyncDisposable {
  readonly #options: SessionOptions
  readonly #pool: PostgresPool
  readonly #oid: string
  readonly #mayRunUnguarded: boolean
  /** The oid of the table for which this relay is active. It is part of the lock's key. */
  #locked: number | undefined
  /** Whether it is active without the lock. */
  #isUnguarded = false
  /** The transaction that has the lock. */
  #held: PostgresTransaction | undefined
  #heldSinceMs = 0
  #disconnecting: Promise<void> | undefined
  #last: Promise<unknown> = Promise.resolve()

  static async open(options: SessionOptions): Promise<OutboxSession> {
    const { url, table, warn } = options
    const database = await PostgresDatabase.open(url, {
      name: 'tsq outbox',
      table: quoted(table),
      warn,
    })
    return new OutboxSession(database, options)
  }

  private constructor(database: PostgresDatabase, options: SessionOptions) {
    this.#options = options
    this.#mayRunUnguarded = database.isStatementMode
    this.#oid = `'${quoted(options.table)}'::regclass::oid`
    this.#pool = database.pool({
      size: 1,
      timeoutMs: TIMEOUT_MS,
      ...(options.onLock && RELAY_SETTINGS),
      prepare: async () => this.#setLocked(undefined),
    })
  }

  get isPooled(): boolean {
    return this.#pool.isPooled
  }

  get hasPooler(): boolean {
    return this.#pool.hasPooler
  }

  /** An SQL condition that is false once a migration has replaced the table, since the new one has another lock. */
  get isLockedTable(): string {
    return this.#locked === undefined ? 'true' : `${this.#oid} = ${this.#locked}::oid`
  }

  read<T>(work: (database: Queryable) => Promise<T>): Promise<T> {
    return this.#serialize(() => work(this.#held ?? this.#pool))
  }

  /** It is committed when this resolves. */
  write<Row extends object>(query: Query<Row>): Promise<Row[]> {
    return this.#serialize(async () => {
      const rows = await (this.#held ?? this.#pool).query(query)
      await this.#renew()
      return rows
    })
  }

  /** Gives a pooler its connection back for a moment. */
  renew(): Promise<void> {
    return this.#serialize(() => this.#renew())
  }

  async tryLock(): Promise<void> {
    if (this.isPooled && (await this.hasRelay())) return
    await this.#serialize(() =>
      this.#lock().catch((error: Error) => {
        if (!STATEMENT_MODE.test(error.message)) throw error
        return this.#continueUnguarded()
      }),
    )
  }

  unlock(): Promise<void> {
    return this.#serialize(() => this.#unlock())
  }

  /** For a relay to call every second, even while a publish waits. Gives up a lock that no longer excludes the others. */
  checkLock(): Promise<void> {
    return this.#serialize(async () => {
      if (this.#locked === undefined) return
      const rival = this.#isUnguarded ? `AND NOT EXISTS (SELECT FROM ${this.#locks()})` : ''
      const text = `SELECT WHERE ${this.isLockedTable} ${rival}`
      if ((await (this.#held ?? this.#pool).query({ text })).length === 0) await this.#unlock()
      else if (performance.now() - this.#heldSinceMs >= MAX_HELD_MS) await this.#renew()
    })
  }

  /** Releases a session-level lock that another client left on the pooler's connection. Returns whether there was one. */
  async releaseInherited(): Promise<boolean> {
    const text = `SELECT pg_advisory_unlock(${LOCK_CLASS}, ${this.#oid}::int)
      FROM ${this.#locks()} AND pid = pg_backend_pid()`
    return (await this.read((database) => database.query({ text }))).length > 0
  }

  async hasRelay(): Promise<boolean> {
    const text = `SELECT FROM ${this.#locks()}`
    for (let look = 1; ; look++) {
      if ((await this.read((database) => database.query({ text }))).length > 0) return true
      if (look === LOOKS) return false
      await sleep(LOOK_PAUSE_MS)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#last
    // It has no changes. A pooler would close the server's connection if it were left open.
    await this.#held?.commit().catch(() => {})
    this.#held = undefined
    await this.disconnect()
  }

  /** Fails the calls that wait, and a running one within 5 s. */
  disconnect(): Promise<void> {
    this.#held?.abort()
    this.#held = undefined
    return (this.#disconnecting ??= this.#pool.close())
  }

  #locks(): string {
    return `pg_locks JOIN pg_database ON pg_database.oid = database
      WHERE datname = current_database() AND locktype = 'advisory' AND granted
        AND classid = ${LOCK_CLASS}::oid AND objid = ${this.#oid}`
  }

  /** In a transaction, so that the kind of lock suits the connection that takes it. */
  async #lock(): Promise<void> {
    const transaction = await this.#pool.begin()
    await expectWritable(transaction)
    const take = transaction.isPooled ? 'pg_try_advisory_xact_lock' : 'pg_try_advisory_lock'
    const [row] = await transaction.query<{ oid: number }>({
      text: `SELECT ${this.#oid} AS oid WHERE ${take}(${LOCK_CLASS}, ${this.#oid}::int)`,
    })
    if (row !== undefined && transaction.isPooled) this.#held = transaction
    else await transaction.commit()
    this.#heldSinceMs = performance.now()
    this.#setLocked(row?.oid)
  }

  async #continueUnguarded(): Promise<void> {
    if (!this.#mayRunUnguarded)
      throw new Error(
        'a pooler in statement mode cannot hold the lock that keeps several relays from publishing the same rows, so this relay publishes none. Use transaction or session mode, or add pool_mode=statement to the URL if only one relay ever runs',
      )
    await expectWritable(this.#pool)
    const [row] = await this.#pool.query<{ oid: number }>({ text: `SELECT ${this.#oid} AS oid` })
    this.#setLocked(row!.oid)
    this.#isUnguarded = true
  }

  async #unlock(): Promise<void> {
    const held = this.#held
    this.#held = undefined
    if (held !== undefined) await held.commit()
    else if (this.#locked !== undefined && !this.#isUnguarded) {
      const text = `SELECT pg_advisory_unlock(${LOCK_CLASS}, ${this.#locked}::oid::int)`
      await this.#pool.query({ text })
    }
    this.#setLocked(undefined)
  }

  async #renew(): Promise<void> {
    const held = this.#held
    if (held === undefined) return
    this.#held = undefined
    await held.commit()
    // The work is done. The next call meets the same failure, and reports it.
    await this.#lock().catch(() => this.#setLocked(undefined))
  }

  #serialize<T>(run: () => Promise<T>): Promise<T> {
    const done = this.#last.then(run).catch(async (error: Error & { code?: string }) => {
      // A failure closes the connection, and the lock goes with it.
      this.#held?.abort()
      this.#held = undefined
      this.#setLocked(undefined)
      if (error instanceof OutboxDatabaseError) throw error
      const hasPolicies = FAILED_EXPRESSION.test(error.code ?? '') && (await this.#hasPolicies())
      throw new OutboxDatabaseError(error, this.#options.table, hasPolicies)
    })
    this.#last = done.catch(() => {})
    return done
  }

  /** Only for the text of an error, so its own failure does not matter. */
  async #hasPolicies(): Promise<boolean> {
    const text = `SELECT WHERE row_security_active(${this.#oid})`
    return (await this.#pool.query({ text }).catch(() => [])).length > 0
  }

  #setLocked(oid: number | undefined): void {
    const [wasLocked, isLocked] = [this.#locked !== undefined, oid !== undefined]
    this.#locked = oid
    this.#isUnguarded = false
    if (isLocked !== wasLocked) this.#options.onLock?.(isLocked)
  }
}
