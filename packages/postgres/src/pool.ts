import { Socket } from 'node:net'

import type * as Postgres from 'pg'

import type { PostgresConfig } from './config.ts'
import {
  Connection,
  type ConnectionContext,
  localSettings,
  type PostgresTransaction,
  type Query,
  type Queryable,
  type Route,
} from './connection.ts'
import { type CurrentServer, SERVER_COLUMNS, type ServerRow } from './server.ts'
import { backendOf, isInSessionMode } from './session-mode.ts'
import type { PostgresTargets } from './targets.ts'
import { OUTPUT_SETTINGS } from './types.ts'

type Settings = Readonly<Record<string, string | number>>

export interface PoolOptions {
  readonly size: number
  /** The server cancels a statement after this time. Without a response a second later, the connection is dead. */
  readonly timeoutMs: number
  /** Further settings for every statement. */
  readonly settings?: Settings
  /** Further settings that only a connection with a session of its own gets. */
  readonly sessionSettings?: Settings
  /** Whether to find out if a pooler is in session mode, so that the connection can hold locks and listen. */
  readonly prefersSession?: boolean
  /** Runs on each new connection. It must leave nothing on a pooled one. */
  readonly prepare?: (client: Postgres.ClientBase, isPooled: boolean) => Promise<void>
}

/** What the pools of a process share. */
export interface PoolContext {
  readonly library: typeof Postgres
  readonly config: PostgresConfig
  readonly targets: PostgresTargets
  readonly server: CurrentServer
  /** Shown in `pg_stat_activity`. */
  readonly name: string
  readonly database: () => Promise<string>
}

const CONNECT_TIMEOUT_MS = 5_000
const KEEPALIVE_MS = 5_000
const IDLE_IN_TRANSACTION_MS = 10_000
const SESSION_SETTINGS = {
  // With these the server drops the session of a vanished host, and its locks, in about 11 s instead of two hours.
  tcp_keepalives_idle: 5,
  tcp_keepalives_interval: 2,
  tcp_keepalives_count: 3,
  tcp_user_timeout: 11_000,
  default_transaction_isolation: 'read committed',
}
/** Skips the settings that an older server lacks. */
const CONFIGURE = `SELECT set_config(name, value, false)
  FROM json_each_text($1) AS wanted (name, value) JOIN pg_settings USING (name)`
/**
 * A pooler has no session for a client at login, so it makes up the process id that it announces. It also leaves a
 * client's application_name on the server's connection, for the next client that has none.
 */
const IDENTIFY = `SELECT ${SERVER_COLUMNS}, "hasPooler", CASE WHEN "hasPooler" THEN set_config('application_name', NULL, false) END
  FROM (SELECT coalesce($1, pg_backend_pid() <> $2::bigint) AS "hasPooler") AS connection`

/** Makes the planner use an index wherever one applies, whatever size the table had when it was last analyzed. */
export const INDEX_PLANS: Settings = {
  enable_seqscan: 'off',
  enable_bitmapscan: 'off',
  // A plan that cannot avoid a scan gets a cost that would have it compiled.
  jit: 'off',
}

/** Connections to PostgreSQL on which no wait is unlimited. */
export class PostgresPool implements Queryable {
  readonly #context: PoolContext
  readonly #connectionContext: ConnectionContext
  readonly #pool: Postgres.Pool
  readonly #routes = new WeakMap<object, Route>()
  readonly #sockets = new Set<Socket>()
  #database: string | undefined
  /** The mode of the route that the newest connection took. */
  #mode: Route['mode'] = 'direct'

  constructor(context: PoolContext, options: PoolOptions) {
    const { library, config, targets, server, name } = context
    const { size, timeoutMs, prepare, prefersSession = false, sessionSettings = {} } = options
    const settings = {
      ...options.settings,
      ...OUTPUT_SETTINGS,
      idle_in_transaction_session_timeout: IDLE_IN_TRANSACTION_MS,
      statement_timeout: timeoutMs,
    }
    const ofSession = { ...SESSION_SETTINGS, ...sessionSettings, ...settings }
    this.#context = context
    this.#connectionContext = {
      library,
      server,
      settings: localSettings(library, {
        ...settings,
        application_name: config.client.application_name ?? name,
      }),
      // When one connection goes silent, the idle ones have usually done so too. Each would cost another timeout.
      onError: ({ message }) => message === 'Query read timeout' && this.#destroySockets(),
    }
    const Client = targets.clientClass(library.Client, () => this.#database!)
    const modeOf = async (client: Postgres.Client): Promise<Route['mode']> => {
      // A connection that holds locks watches for a change of the mode, even if the URL promises sessions.
      const known = prefersSession && config.isPooled === false ? undefined : config.isPooled
      if (!(await this.#identify(client, known))) return 'direct'
      if (config.isPooled === false) return 'session'
      if (config.isPooled === true || !prefersSession) return 'shared'
      const second = new Client({ stream: () => this.#newSocket() })
      return (await isInSessionMode(client, second)) ? 'session' : 'shared'
    }
    const onConnect = async (client: Postgres.ClientBase): Promise<void> => {
      // The query that is running fails too, and reports it.
      client.on('error', () => {})
      const mode = (this.#mode = await modeOf(client as Postgres.Client))
      if (mode !== 'shared')
        await client.query(CONFIGURE, [
          JSON.stringify(mode === 'direct' ? ofSession : sessionSettings),
        ])
      await prepare?.(client, mode === 'shared')
      this.#routes.set(
        client,
        mode === 'session' ? { mode, backend: await backendOf(client) } : { mode },
      )
    }
    this.#pool = new library.Pool({
      Client,
      max: size,
      min: 1,
      application_name: name,
      connectionTimeoutMillis: Math.max(
        CONNECT_TIMEOUT_MS,
        timeoutMs,
        config.connectTimeoutMs ?? 0,
      ),
      query_timeout: timeoutMs + 1_000,
      keepAlive: true,
      keepAliveInitialDelayMillis: KEEPALIVE_MS,
      stream: () => this.#newSocket(),
      // oxlint-disable-next-line typescript/no-misused-promises -- the pool awaits it, although its types do not say so
      onConnect,
    })
    // A connection that breaks while idle is replaced by the next query.
    this.#pool.on('error', () => {})
  }

  /** Whether the newest connection goes through a pooler that may share its session with other clients. */
  get isPooled(): boolean {
    return this.#mode === 'shared'
  }

  /** Whether the newest connection goes through a pooler in any mode. */
  get hasPooler(): boolean {
    return this.#mode !== 'direct'
  }

  async query<Row extends object>(query: Query<Row>): Promise<Row[]> {
    return (await this.#acquire()).queryOnce(query)
  }

  /** The server ends a transaction that is idle for 10 s. */
  async begin(): Promise<PostgresTransaction> {
    const connection = await this.#acquire()
    await connection.begin()
    return connection
  }

  /** Queries that are running get a moment to finish. */
  async close(): Promise<void> {
    const deadline = setTimeout(() => this.#destroySockets(), CONNECT_TIMEOUT_MS)
    if (this.#mode === 'session' && this.#pool.idleCount > 0) await this.#resetSession()
    await this.#pool.end()
    clearTimeout(deadline)
    for (const socket of this.#sockets) socket.destroySoon()
  }

  /** A pooler may be configured to pass the session on as it is, with its locks. */
  async #resetSession(): Promise<void> {
    const client = await this.#pool.connect().catch(() => undefined)
    // After a failure there is no session left to reset.
    await client?.query('DISCARD ALL').catch(() => {})
    client?.release(true)
  }

  async #acquire(): Promise<Connection> {
    const { targets, server, database } = this.#context
    this.#database ??= await database()
    for (;;) {
      const client = (await targets.tryEach(() => this.#pool.connect())) as Postgres.Client &
        Postgres.PoolClient
      if (server.has(client))
        return new Connection(client, this.#routes.get(client)!, this.#connectionContext)
      // It was cut when the server changed, which the pool has not noticed yet.
      client.release(true)
    }
  }

  /** Admits a new connection, and returns whether it goes through a pooler, unless that is `known`. */
  async #identify(client: Postgres.Client, known: boolean | undefined): Promise<boolean> {
    const { targets, server } = this.#context
    try {
      const values = [known, (client as { processID?: number }).processID ?? 0]
      const { rows } = await client.query<ServerRow & { hasPooler: boolean }>(IDENTIFY, values)
      server.admit(client, rows[0]!)
      return rows[0]!.hasPooler
    } catch (error) {
      // A pooler accepts the login even if its server is down.
      targets.failed(client, error as Error)
      throw error
    }
  }

  #newSocket(): Socket {
    const socket = new Socket()
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    return socket
  }

  #destroySockets(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}
