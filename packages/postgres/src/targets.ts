import { callbackify } from 'node:util'

import type * as Postgres from 'pg'

import { connectSecurely } from './client.ts'
import type { PostgresConfig, Target } from './config.ts'
import { TYPES } from './types.ts'

/** `pg_hba.conf` has no entry for a connection with, or without, TLS. */
const NOT_AUTHORIZED = '28000'
/** From pg, and from PgBouncer. */
const TLS_REFUSAL = /not support SSL|SSL required/
const NO_TLS = /not support SSL/

/** Keeps to the target that works, and moves on to the next when a connection to it fails. */
export class PostgresTargets {
  readonly #config: PostgresConfig
  readonly #targets: readonly Target[]
  readonly #hasFallback: boolean
  #current = 0
  readonly #indexOf = new WeakMap<object, number>()
  /** For each error of a failed connection, the number of targets that it rules out. */
  readonly #failures = new WeakMap<object, number>()

  constructor(config: PostgresConfig) {
    this.#config = config
    this.#targets = config.targets
    this.#hasFallback = config.targets.some(({ isFallback }) => isFallback)
  }

  /** A client class whose instances connect to the current target. */
  clientClass(Base: typeof Postgres.Client, database: () => string): typeof Postgres.Client {
    // oxlint-disable-next-line typescript/no-this-alias -- the class has a `this` of its own
    const targets = this
    const config = this.#config
    return class extends Base {
      constructor(options?: string | Postgres.ClientConfig) {
        const { host, port, usesTls } = targets.#targets[targets.#current]!
        super({
          ...(options as Postgres.ClientConfig),
          ...config.client,
          ...(!usesTls && { sslnegotiation: 'postgres' }),
          connectionTimeoutMillis: config.connectTimeoutMs ?? 0,
          types: TYPES,
          host,
          port,
          ssl: usesTls,
          database: database(),
        })
        targets.#indexOf.set(this, targets.#current)
      }

      /** The pool always passes a callback. */
      override connect(done?: (error: never, client: never) => void): never {
        const connect = callbackify(() => connectSecurely(this, config, () => super.connect()))
        return connect((error) => {
          if (error) targets.failed(this, error)
          done?.(error as never, this as never)
        }) as never
      }
    }
  }

  /** Records that a new connection is unusable. */
  failed(client: object, error: NodeJS.ErrnoException): void {
    const index = this.#indexOf.get(client)!
    const isTlsRefused = error.code === NOT_AUTHORIZED || TLS_REFUSAL.test(error.message)
    // An outage must not make later connections go without TLS.
    const step = this.#targets[index + 1]?.isFallback && !isTlsRefused ? 2 : 1
    this.#failures.set(error, step)
    if (this.#current === index) this.#current = (index + step) % this.#targets.length
  }

  /** Repeats `query` while it fails before reaching a server, at most once per target. */
  async tryEach<T>(query: () => Promise<T>): Promise<T> {
    const reasons = new Set<string>()
    let last: Error | undefined
    for (let left = this.#targets.length; ;) {
      try {
        return await query()
      } catch (caught) {
        const error = caught as Error
        // The pool wraps the error of a connection that timed out.
        const step = this.#failures.get(error) ?? this.#failures.get(error.cause as object)
        if (step === undefined) throw error
        // That a server lacks TLS does not explain a failure if it is tried without TLS too.
        if (!this.#hasFallback || !NO_TLS.test(error.message)) {
          last = error
          reasons.add(
            error instanceof AggregateError ? (error.errors[0] as Error).message : error.message,
          )
        }
        left -= step
        if (left > 0) continue
        const cause = last ?? error
        throw reasons.size <= 1 ? cause : new Error([...reasons].join('; '), { cause })
      }
    }
  }
}
