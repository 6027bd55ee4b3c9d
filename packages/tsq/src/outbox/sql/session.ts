// The outbox's one connection, and the advisory lock of the active relay.
//
// On a direct connection the lock belongs to the session. Through a pooler it belongs to a transaction, which the relay
// commits and begins again after each batch. Both kinds have the same key, so they exclude each other.

import { setTimeout as sleep } from 'node:timers/promises'

import {
  expectWritable,
  INDEX_PLANS,
  PostgresDatabase,
  type PostgresPool,
  type PostgresTransaction,
  type Queryable,
} from '@tsq/daemon/postgres'

import { OutboxDatabaseError } from './database-error.ts'
import { quoted } from '../names.ts'

export const LOCK_CLASS = "hashtext('tsq_outbox')"
const TIMEOUT_MS = 30_000
const RELAY_SETTINGS = {
  // The statistics usually describe an empty table, and a backlog must not be scanned for each batch.
  settings: INDEX_PLANS,
  // A frozen relay loses its lock. A running one queries every second.
  sessionSettings: { idle_session_timeout: 10_000 },
}
/** A relay behind a pooler is without its lock between two transactions, so one look does not show that there is none. */
const LOOKS = 12
const LOOK_PAUSE_MS = 15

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
  #isLocked = false
  /** The transaction that has the lock. */
  #held: PostgresTransaction | undefined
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
    this.#oid = `'${quoted(options.table)}'::regclass::oid`
    this.#pool = database.pool({
      size: 1,
      timeoutMs: TIMEOUT_MS,
      ...(options.onLock && RELAY_SETTINGS),
      prepare: async () => this.#setLocked(false),
    })
  }

  get isPooled(): boolean {
    return this.#pool.isPooled
  }

  read<T>(work: (database: Queryable) => Promise<T>): Promise<T> {
    return this.#serialize(() => work(this.#held ?? this.#pool))
  }

  /** For one statement, which is committed when this resolves. */
  write<T>(work: (database: Queryable) => Promise<T>): Promise<T> {
    return this.#serialize(() =>
      this.#held === undefined ? work(this.#pool) : this.#commitAfter(this.#held, work),
    )
  }

  /** Commits, unless `work` throws. */
  transaction<T>(work: (database: Queryable) => Promise<T>): Promise<T> {
    return this.#serialize(async () =>
      this.#commitAfter(this.#held ?? (await this.#pool.begin()), work),
    )
  }

  /** Gives a pooler its connection back for a moment. */
  async renew(): Promise<void> {
    await this.write(async () => {})
  }

  async tryLock(): Promise<void> {
    if (this.isPooled && (await this.hasRelay())) return
    await this.#serialize(() => this.#lock())
  }

  async unlock(): Promise<void> {
    await this.#serialize(async () => {
      const held = this.#held
      this.#held = undefined
      if (held !== undefined) await held.commit()
      else if (this.#isLocked) {
        const text = `SELECT pg_advisory_unlock(${LOCK_CLASS}, ${this.#oid}::int)`
        await this.#pool.query({ text })
      }
      this.#setLocked(false)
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
    await this.#pool.close()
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
    const text = `SELECT WHERE ${take}(${LOCK_CLASS}, ${this.#oid}::int)`
    const isLocked = (await transaction.query({ text })).length > 0
    if (isLocked && transaction.isPooled) this.#held = transaction
    else await transaction.commit()
    this.#setLocked(isLocked)
  }

  async #commitAfter<T>(
    transaction: PostgresTransaction,
    work: (database: Queryable) => Promise<T>,
  ): Promise<T> {
    const hadLock = transaction === this.#held
    this.#held = undefined
    try {
      const result = await work(transaction)
      await transaction.commit()
      // The work is done. The next call meets the same failure, and reports it.
      if (hadLock) await this.#lock().catch(() => this.#setLocked(false))
      return result
    } finally {
      transaction.abort()
    }
  }

  #serialize<T>(run: () => Promise<T>): Promise<T> {
    const done = this.#last.then(run).catch((error: Error) => {
      // A failure closes the connection, and the lock goes with it.
      this.#held?.abort()
      this.#held = undefined
      this.#setLocked(false)
      throw error instanceof OutboxDatabaseError
        ? error
        : new OutboxDatabaseError(error, this.#options.table)
    })
    this.#last = done.catch(() => {})
    return done
  }

  #setLocked(isLocked: boolean): void {
    if (isLocked === this.#isLocked) return
    this.#isLocked = isLocked
    this.#options.onLock?.(isLocked)
  }
}
