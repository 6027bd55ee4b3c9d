// A connection that was taken from a pool. Behind a pooler, the next transaction may run in another client's session,
// so there each statement gets a transaction of its own with our settings, and no statement is prepared by name. That
// holds in session mode too, because a pooler can change its mode, or pass a session on without resetting it.

import type * as Postgres from 'pg'

import { type CurrentServer, ReadOnlyError, SERVER_COLUMNS, type ServerRow } from './server.ts'

export interface Query<Row = never> {
  /** Without values, it may be several statements. They are atomic, and the last one gives the rows. */
  readonly text: string
  readonly values?: unknown[] | undefined
  /** Prepares the statement once per direct connection. */
  readonly name?: string
  /** If it throws, the connection is closed, as after any failure. */
  readonly check?: (rows: Row[]) => void
}

export interface Queryable {
  query<Row extends object>(query: Query<Row>): Promise<Row[]>
}

/** It runs one statement at a time, and ends with the first that fails. */
export interface PostgresTransaction extends Queryable {
  readonly isPooled: boolean
  commit(): Promise<void>
  /** Rolls back by closing the connection, unless the transaction has ended. */
  abort(): void
}

export interface ConnectionContext {
  readonly library: typeof Postgres
  readonly server: CurrentServer
  /** From {@link localSettings}. */
  readonly settings: string
  readonly onError: (error: Error) => void
}

/** How a connection reaches its session. In session mode, a pooler has been seen to keep `backend` for the client. */
export type Route =
  | { readonly mode: 'direct' | 'shared' }
  | { readonly mode: 'session'; readonly backend: number }

interface SettingsRow extends ServerRow {
  readonly backend: number
}

type Client = Postgres.Client & Postgres.PoolClient
type Results = Postgres.QueryResult | Postgres.QueryResult[]

/** A compare-and-swap must wait for a concurrent one and then see its result. */
const BEGIN = 'BEGIN ISOLATION LEVEL READ COMMITTED'

/** A statement that applies settings until the end of the transaction, and identifies the server and the session. */
export function localSettings(
  library: typeof Postgres,
  settings: Readonly<Record<string, string | number>>,
): string {
  const calls = Object.entries(settings).map(
    ([name, value]) => `set_config('${name}', ${library.escapeLiteral(String(value))}, true)`,
  )
  return `SELECT ${SERVER_COLUMNS}, pg_backend_pid() AS backend, ${calls.join(', ')}`
}

/** A failure closes the connection, so that the next one looks for the primary again. @throws {ReadOnlyError} */
export async function expectWritable(database: Queryable): Promise<void> {
  await database.query<ServerRow>({
    text: `SELECT ${SERVER_COLUMNS}`,
    check: ([server]) => {
      if (server!.isReadOnly) throw new ReadOnlyError()
    },
  })
}

export class Connection implements PostgresTransaction {
  readonly isPooled: boolean
  readonly #client: Client
  readonly #route: Route
  readonly #context: ConnectionContext
  #isReleased = false

  constructor(client: Client, route: Route, context: ConnectionContext) {
    this.#client = client
    this.#route = route
    this.isPooled = route.mode === 'shared'
    this.#context = context
  }

  /** Runs a statement outside a transaction, and releases the connection. */
  async queryOnce<Row extends object>(query: Query<Row>): Promise<Row[]> {
    const rows = await this.#run(query, () =>
      this.#route.mode === 'direct' ? this.#send(query) : this.#sendInTransaction(query),
    )
    this.#release(false)
    return rows
  }

  async begin(): Promise<void> {
    if (this.#route.mode === 'direct') await this.query({ text: BEGIN })
    else {
      await this.query<SettingsRow>({
        text: `${BEGIN}; ${this.#context.settings}`,
        check: ([row]) => void this.#admit(row!),
      })
    }
  }

  query<Row extends object>(query: Query<Row>): Promise<Row[]> {
    return this.#run(query, () => this.#send(query))
  }

  async commit(): Promise<void> {
    await this.query({ text: 'COMMIT' })
    this.#release(false)
  }

  abort(): void {
    this.#release(true)
  }

  async #run<Row>({ check }: Query<Row>, send: () => Promise<Results>): Promise<Row[]> {
    if (this.#isReleased) throw new Error('the transaction has ended')
    try {
      const results = await send()
      if (!this.#context.server.has(this.#client)) throw serverChanged()
      const rows = (Array.isArray(results) ? results.at(-1)! : results).rows as Row[]
      check?.(rows)
      return rows
    } catch (error) {
      this.abort()
      this.#context.onError(error as Error)
      throw error
    }
  }

  #send({ text, values = [], name }: Query): Promise<Results> {
    return this.#client.query({
      text,
      values,
      name: this.#route.mode === 'direct' ? name : undefined,
    })
  }

  /** Takes one round trip, like a statement on a direct connection. */
  async #sendInTransaction({ text, values = [] }: Query): Promise<Results> {
    const { library, settings } = this.#context
    const results = await new Promise<Results>((resolve, reject) => {
      const done = (error: Error | undefined, result: Results): void =>
        error ? reject(error) : resolve(result)
      const whole = values.length === 0 ? `${BEGIN}; ${settings}; ${text}; COMMIT` : text
      const query = new library.Query({ text: whole, values }, done)
      if (values.length > 0) surround(query, [BEGIN, settings], 'COMMIT')
      this.#client.query(query)
    })
    const all = results as Postgres.QueryResult[]
    if (this.#admit(all[1]!.rows[0] as SettingsRow)) throw serverChanged()
    return all.at(-2)!
  }

  /** Returns whether the server has changed. @throws if the session's locks are no longer this client's. */
  #admit(row: SettingsRow): boolean {
    const hasChanged = this.#context.server.admit(this.#client, row)
    if (this.#route.mode === 'session' && this.#route.backend !== row.backend)
      throw new Error('the pooler is no longer in session mode')
    return hasChanged
  }

  #release(closes: boolean): void {
    if (this.#isReleased) return
    this.#isReleased = true
    this.#client.release(closes)
  }
}

function serverChanged(): Error {
  return new Error('the server has changed')
}

/** Sends further statements before a query's one Sync message, which is the unit that a pooler keeps together. */
function surround(query: Postgres.Submittable, before: readonly string[], after: string): void {
  const submit = query.submit.bind(query)
  query.submit = (connection) => {
    const send = (text: string): void => {
      connection.parse({ name: '', text, types: [] }, true)
      connection.bind({}, true)
      connection.describe({ type: 'P' }, true)
      connection.execute({}, true)
    }
    const sync = (): void => {
      send(after)
      connection.sync()
    }
    connection.stream.cork()
    before.forEach(send)
    submit(Object.create(connection, { sync: { value: sync } }) as Postgres.Connection)
    connection.stream.uncork()
  }
}
