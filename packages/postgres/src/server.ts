// A process uses one server at a time. Otherwise it could read from a former primary and write to the new one.

import type * as Postgres from 'pg'

/** The start time identifies a server even behind a proxy or a name that moves. */
export const SERVER_COLUMNS = `(extract(epoch FROM pg_postmaster_start_time()) * 1e6)::bigint AS "startedAt",
  current_setting('transaction_read_only') = 'on' AS "isReadOnly"`

export interface ServerRow {
  readonly startedAt: string
  readonly isReadOnly: boolean
}

export class ReadOnlyError extends Error {
  override readonly name = 'ReadOnlyError'

  constructor() {
    super('the server is read-only')
  }
}

export class CurrentServer {
  readonly #needsPrimary: boolean
  readonly #clients = new Set<Postgres.Client>()
  #startedAt: string | undefined
  /** Called when the process has changed to another server, or the server has restarted, before any result from it. */
  onChange: (() => void) | undefined

  constructor(needsPrimary: boolean) {
    this.#needsPrimary = needsPrimary
  }

  /**
   * Makes the client's server the current one, and cuts all connections to the previous one.
   *
   * @returns whether the server has changed.
   * @throws {ReadOnlyError} rather than change to a server that takes no writes.
   */
  admit(client: Postgres.Client, { startedAt, isReadOnly }: ServerRow): boolean {
    const hasChanged = (this.#startedAt ?? startedAt) !== startedAt
    if (isReadOnly && (hasChanged || this.#needsPrimary)) throw new ReadOnlyError()
    this.#startedAt = startedAt
    if (!this.#clients.has(client)) client.once('end', () => this.#clients.delete(client))
    this.#clients.add(client)
    if (!hasChanged) return false
    for (const other of this.#clients) {
      if (other === client) continue
      this.#clients.delete(other)
      other.connection.stream.destroy()
    }
    this.onChange?.()
    return true
  }

  has(client: Postgres.Client): boolean {
    return this.#clients.has(client)
  }
}
