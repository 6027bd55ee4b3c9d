// The rows of a `Queue`: jobs, replacements and cancellations. It ships in the `tsq` package and does not import pg.

import { randomUUID } from 'node:crypto'

import type { MessageHeaders, Tracing } from '@tsq/client'
import { parseExactJson } from '@tsq/protocol'
import type { PlainTimes } from '@tsq/protocol/calls'

import { checkTable, DEFAULT_TABLE, quoted } from './names.ts'
import { insertSql, type OutboxMessageOptions, rowValues } from './outbox.ts'
import { type OutboxClient, type OutboxTransaction, runnerFor } from './transactions.ts'

/** A topic with `track_ids` delivers no cancellation. On any other, its worker fails on this. */
const CANCELLATION = 'a cancellation, on a topic without track_ids'
const ROWS_PER_STATEMENT = 1_000
/** The driver copies a statement's values, and PostgreSQL refuses more than 1 GB of them. */
const BYTES_PER_STATEMENT = 16 * 2 ** 20

export interface JobWrite extends PlainTimes<OutboxMessageOptions> {
  readonly id: string
  readonly action: 'add' | 'replace' | 'cancel'
  /** That of a cancellation is not delivered, but may have the order key, which chooses the partition. */
  readonly body?: string | undefined
}

/** What an id's rows amount to. */
export interface JobRow {
  readonly isCancelled: boolean
  readonly key: string | undefined
  readonly body: string | undefined
  readonly due: Date | undefined
  /** The time until it is due, by the database's clock. */
  readonly delayMs: number
  readonly headers: MessageHeaders
  /** The `seq` of the row that decides. */
  readonly seq: string
}

/** A job that the relay has moved to the table of failed rows. */
export interface SetAsideRow {
  readonly key: string | null
  readonly name: string | null
  readonly body: string | null
  /** The header `##due`. */
  readonly due: string | null
  readonly reason: string
  /** By the database's clock. */
  readonly failedMs: number
}

interface Stored {
  readonly id: string
  readonly key: string | null
  readonly body: string | null
  readonly due: number | null
  readonly delay: number | null
  readonly headers: string | null
  readonly seq: string
  readonly cancels: boolean
  readonly replaces: boolean
}

const DIRECTIVES = { add: '##once', replace: '##replace', cancel: '##cancel' } as const

export class OutboxJobs {
  readonly #topic: string
  readonly #table: string
  readonly #db: OutboxClient
  readonly #tracing: Tracing | undefined

  /** @throws {TypeError} for an invalid table name. */
  constructor(topic: string, db: OutboxClient, table = DEFAULT_TABLE, tracing?: Tracing) {
    checkTable(table)
    this.#topic = topic
    this.#table = table
    this.#db = db
    this.#tracing = tracing
  }

  /** @throws {TypeError} for an invalid job or transaction, before any SQL runs. */
  async write(
    transaction: OutboxTransaction | undefined,
    jobs: readonly JobWrite[],
  ): Promise<void> {
    const run = runnerFor(transaction ?? { query: (text, values) => this.#db.query(text, values) })
    const insert = async (trace?: MessageHeaders): Promise<void> => {
      for (const some of statementsOf(this.#valuesOf(jobs, trace))) {
        await run(insertSql(this.#table, some.length), some.flat())
      }
    }
    const publish = { topic: this.#topic, address: undefined, batchSize: undefined }
    await (this.#tracing ? this.#tracing.send(publish, insert) : insert())
  }

  /**
   * Replaces a job that {@link read} has returned. Returns false, and writes nothing, if the relay has
   * deleted its row since then, or a later row has cancelled or replaced it.
   */
  async replaceRow({ seq }: JobRow, job: Omit<JobWrite, 'action'>): Promise<boolean> {
    const rows = this.#valuesOf([{ ...job, action: 'replace' }])
    const values = [...rows.flat(), this.#topic, job.id, seq]
    const [topic, id, read] = [2, 1, 0].map((fromEnd) => `$${values.length - fromEnd}::text`)
    const isCurrent = `${read}::bigint = (SELECT max(seq) FROM ${quoted(this.#table)}
      WHERE topic = ${topic} AND id = ${id}
        AND (seq = ${read}::bigint OR headers -> '##cancel' IS NOT NULL OR headers -> '##replace' IS NOT NULL))`
    const text = `${insertSql(this.#table, rows.length, isCurrent)} RETURNING id`
    return rowsIn(await this.#db.query(text, values)).length > 0
  }

  #valuesOf(jobs: readonly JobWrite[], trace?: MessageHeaders): unknown[][] {
    return jobs.flatMap(withCancellation).map(({ action, body = CANCELLATION, ...job }) =>
      // With a token, a relay that publishes a row again repeats nothing.
      rowValues(this.#topic, body, {
        ...job,
        headers: { ...trace, ...job.headers, [DIRECTIVES[action]]: randomUUID() },
      }),
    )
  }

  /** The committed rows of these ids. A row is deleted after nsqd has it, so look here first. */
  async read(ids: readonly string[]): Promise<Map<string, JobRow>> {
    const result = await this.#db.query(
      `SELECT id, key, body, (extract(epoch FROM deliver_at) * 1000)::float8 AS due,
        ceil((extract(epoch FROM deliver_at) - extract(epoch FROM clock_timestamp())) * 1000)::float8 AS delay,
        seq::text AS seq, headers::text AS headers,
        headers -> '##cancel' IS NOT NULL AS cancels, headers -> '##replace' IS NOT NULL AS replaces
      FROM ${quoted(this.#table)} AS stored
      WHERE topic = $1::text AND id IN (SELECT json_array_elements_text($2::text::json)) ORDER BY stored.seq`,
      [this.#topic, JSON.stringify(ids)],
    )
    const jobs = new Map<string, JobRow>()
    for (const row of rowsIn(result) as Stored[]) {
      const { id, key, body, due, cancels, replaces } = row
      const isDuplicate = !cancels && !replaces && jobs.get(id)?.isCancelled === false
      if (isDuplicate) continue
      jobs.set(id, {
        isCancelled: cancels,
        key: key ?? undefined,
        body: body ?? undefined,
        due: due === null ? undefined : new Date(due),
        delayMs: Math.max(row.delay ?? 0, 0),
        headers: parseExactJson(row.headers ?? '{}') as MessageHeaders,
        seq: row.seq,
      })
    }
    return jobs
  }

  /**
   * Those of the keys that a committed job may have, if it is due.
   *
   * @param inBody whether a row without a key has one in its body. Bodies are not parsed, since one may
   *   be invalid, so such a row counts if it contains the key's text or an escape. All contain ''.
   */
  async keysWithRows(keys: readonly string[], inBody: boolean): Promise<Set<string>> {
    const mayBeInBody = `OR (key IS NULL AND (strpos(body, wanted) = 0 AND strpos(body, chr(92)) = 0) IS NOT TRUE)`
    const result = await this.#db.query(
      `SELECT wanted FROM json_array_elements_text($2::text::json) AS wanted WHERE EXISTS (
        SELECT FROM ${quoted(this.#table)} WHERE topic = $1::text AND (key = wanted ${inBody ? mayBeInBody : ''})
          AND (deliver_at > clock_timestamp()) IS NOT TRUE AND headers -> '##cancel' IS NULL)`,
      [this.#topic, JSON.stringify(keys)],
    )
    return new Set((rowsIn(result) as { wanted: string }[]).map(({ wanted }) => wanted))
  }

  /** The latest job with this id that was set aside. Rows move here from the outbox, so read that first. */
  async readSetAside(id: string): Promise<SetAsideRow | undefined> {
    const table = `${this.#table}_failed`
    const text = `SELECT key, headers ->> 'name' AS name, headers ->> '##due' AS due, body, reason,
        (extract(epoch FROM failed_at) * 1000)::float8 AS "failedMs"
      FROM ${quoted(table)}
      WHERE topic = $1::text AND id = $2::text AND headers -> '##cancel' IS NULL ORDER BY seq DESC LIMIT 1`
    try {
      return rowsIn(await this.#db.query(text, [this.#topic, id]))[0] as SetAsideRow | undefined
    } catch (cause) {
      const problem = `cannot tell whether job ${id} was set aside, which needs SELECT on ${table}`
      throw new Error(`${problem}: ${(cause as Error).message}`, { cause })
    }
  }
}

function rowsIn(result: unknown): unknown[] {
  const rows = Array.isArray(result) ? result : (result as { rows?: unknown } | undefined)?.rows
  if (Array.isArray(rows)) return rows
  throw new TypeError('outbox.db.query() must resolve with the rows, or with { rows }')
}

/** A row that is due beyond nsqd's limit waits in the outbox. The job that it replaces must not run meanwhile. */
function withCancellation(job: JobWrite): JobWrite[] {
  const { action, id, key, body, delayMs = 0 } = job
  return action === 'replace' && delayMs > 0 ? [{ action: 'cancel', id, key, body }, job] : [job]
}

/** Divides rows into batches, in order. A batch ends with the row that reaches either limit. */
function* statementsOf<Row extends readonly unknown[]>(rows: readonly Row[]): Iterable<Row[]> {
  let batch: Row[] = []
  let bytes = 0
  for (const row of rows) {
    batch.push(row)
    for (const value of row) {
      if (typeof value === 'string' || Buffer.isBuffer(value)) bytes += Buffer.byteLength(value)
    }
    if (batch.length < ROWS_PER_STATEMENT && bytes < BYTES_PER_STATEMENT) continue
    yield batch
    batch = []
    bytes = 0
  }
  if (batch.length > 0) yield batch
}
