// The SQL of the operator's commands on rows that were set aside.

import { failIfSkipped } from '@tsq/postgres'

import { explainSkipped } from './access.ts'
import { OutboxDatabaseError } from './database-error.ts'
import { quoted } from '../names.ts'
import { BODY_SIZE, MESSAGE_COLUMNS } from './schema.ts'
import type { OutboxSession } from './session.ts'

export interface FailedRow {
  readonly id: string
  readonly topic: string
  readonly key: string | null
  readonly size: number
  readonly failedAt: Date
  readonly reason: string
}

/** Which failed rows. An absent field matches all. */
export interface Selection {
  readonly ids?: readonly string[] | undefined
  readonly topic?: string | undefined
}

const SELECTED = '($1::text[] IS NULL OR id = ANY($1)) AND ($2::text IS NULL OR topic = $2)'

export class FailedRows {
  readonly #session: OutboxSession
  readonly #outbox: string
  readonly #name: string
  readonly #failed: string

  constructor(session: OutboxSession, outbox: string) {
    this.#session = session
    this.#outbox = outbox
    this.#name = `${outbox}_failed`
    this.#failed = quoted(this.#name)
  }

  async list({ ids, topic }: Selection, limit: number): Promise<FailedRow[]> {
    const read = (as: (column: string) => string): Promise<(FailedRow & { failedAt: number })[]> =>
      this.#session.read((database) =>
        database.query({
          // The text of a timestamp depends on DateStyle.
          text: `SELECT ${['id', 'topic', 'key'].map(as).join()}, ${BODY_SIZE} AS size,
              floor(extract(epoch FROM failed_at) * 1000)::float8 AS "failedAt", ${as('reason')}
            FROM ${this.#failed} WHERE ${SELECTED} ORDER BY seq LIMIT $3`,
          values: [ids, topic, limit],
        }),
      )
    const rows = await read((column) => column).catch((error: unknown) => {
      if (!(error instanceof OutboxDatabaseError && error.isBadData)) throw error
      return read((column) => `encode(convert_to(${column}, 'SQL_ASCII'), 'escape') AS ${column}`)
    })
    return rows.map((row) => ({ ...row, failedAt: new Date(row.failedAt) }))
  }

  async count({ ids, topic }: Selection): Promise<number> {
    const text = `SELECT count(*)::float8 AS count FROM ${this.#failed} WHERE ${SELECTED}`
    const [row] = await this.#session.read((database) =>
      database.query<{ count: number }>({ text, values: [ids, topic] }),
    )
    return row!.count
  }

  /** Moves failed rows to the end of the outbox, with their ids. */
  retry(selection: Selection): Promise<number> {
    const insert = `INSERT INTO ${quoted(this.#outbox)} (${MESSAGE_COLUMNS})
      SELECT ${MESSAGE_COLUMNS} FROM deleted ORDER BY seq RETURNING 1`
    return this.#delete(selection, insert)
  }

  drop(selection: Selection): Promise<number> {
    return this.#delete(selection, 'SELECT FROM deleted')
  }

  /** @param next a statement that returns a row for each row of `deleted`. */
  async #delete({ ids, topic }: Selection, next: string): Promise<number> {
    const text = `WITH deleted AS (DELETE FROM ${this.#failed} WHERE ${SELECTED} RETURNING *), next AS (${next}),
      counts AS (SELECT (SELECT count(*) FROM deleted)::int AS deleted, (SELECT count(*) FROM next) AS inserted,
        (SELECT count(*) FROM ${this.#failed} WHERE ${SELECTED}) AS selected)
      SELECT deleted, ${failIfSkipped('DELETE', 'selected - deleted')}, ${failIfSkipped('INSERT', 'deleted - inserted')}
      FROM counts`
    const [row] = await this.#session
      .write<{ deleted: number }>({ text, values: [ids, topic] })
      .catch((error: Error) => explainSkipped(error, this.#name, this.#outbox))
    return row!.deleted
  }
}
