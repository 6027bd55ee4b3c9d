// The SQL of the relay.

import { expectWritable, failIfSkipped } from '@tsq/postgres'

import { explainSkipped, skipped } from './access.ts'
import { quoted } from '../names.ts'
import { BODY_SIZE, MESSAGE_COLUMNS, schemaSql } from './schema.ts'
import { LOCK_CLASS, type OutboxSession } from './session.ts'

export const BATCH_ROWS = 1_000
/** A batch ends with the row that reaches this size. */
export const BATCH_BYTES = 16 * 2 ** 20
/**
 * Matches the id too: after a failover that lost commits, a `seq` may belong to a new row. It is no join, whose plan
 * would depend on the table's statistics. The subquery keeps the planner from estimating each element of the list.
 */
const LISTED = 'seq = ANY((SELECT $1::bigint[])::bigint[]) AND id = $2::jsonb ->> seq::text'
const IS_DUE = '(deliver_at > statement_timestamp()) IS NOT TRUE'
const HEADERS =
  '(SELECT json_object_agg(name, value::text) FROM json_each(headers) AS each (name, value))'

export interface Row {
  readonly seq: string
  readonly id: string
  readonly topic: string
  readonly key: string | null
  /** The size of the body and the headers together. If it is over the limit, they are not read. */
  readonly size: number
  readonly body: string | null
  readonly bytes: Buffer | null
  /** Each value as JSON text, so that numbers keep their digits. */
  readonly headers: Readonly<Record<string, string>> | null
  readonly delayMs: number | null
}

export interface Failure {
  readonly row: Row
  readonly reason: string
}

/** Which rows the relay can publish now. */
export interface Filter {
  readonly maxRowBytes: number
  readonly exceptTopics: readonly string[]
  /** Leaves out the rows that are due later than this, except those that never are. */
  readonly limits: DelayLimits
}

/** The longest delays that nsqd accepts; Infinity while none was refused. */
export interface DelayLimits {
  readonly defaultDelayMs: number
  readonly delayMsByTopic: ReadonlyMap<string, number>
}

export interface Backlog {
  /** The age of the oldest row that is due; 0 if there is none. */
  readonly lagSeconds: number
  readonly failed: number
}

export class OutboxTable {
  readonly name: string
  readonly #session: OutboxSession
  readonly #outbox: string
  readonly #failed: string

  constructor(session: OutboxSession, name: string) {
    this.name = name
    this.#session = session
    this.#outbox = quoted(name)
    this.#failed = quoted(`${name}_failed`)
  }

  /** Returns false if the outbox existed. One transaction, so a foreign table of this name changes nothing. */
  async create(): Promise<boolean> {
    // Without the lock, concurrent creations fail on PostgreSQL's own catalog.
    const [row] = await this.#session.write<{ isNew: boolean }>({
      text: `SELECT pg_advisory_xact_lock(${LOCK_CLASS}, 0); ${schemaSql(this.name)}
        SELECT seq, created_at, ${MESSAGE_COLUMNS} FROM ${this.#outbox} LIMIT 0;
        SELECT seq, reason, ${MESSAGE_COLUMNS} FROM ${this.#failed} LIMIT 0;
        SELECT xmin = pg_current_xact_id()::xid AS "isNew" FROM pg_class WHERE oid = '${this.#outbox}'::regclass`,
    })
    return row!.isNew
  }

  async exists(): Promise<boolean> {
    return (await this.#read('SELECT WHERE to_regclass($1) IS NOT NULL', [this.#outbox])).length > 0
  }

  /** The oldest committed rows. There is no cursor, because a lower `seq` may commit later. */
  oldest(filter: Filter): Promise<Row[]> {
    const max = filter.maxRowBytes
    return this.#read<Row>(
      `SELECT seq, id, topic, key, size,
        CASE WHEN size <= ${max} THEN body END AS body,
        CASE WHEN size <= ${max} THEN body_bytes END AS bytes,
        CASE WHEN size <= ${max} AND headers IS NOT NULL THEN ${HEADERS} END AS headers,
        ceil((extract(epoch FROM deliver_at) - extract(epoch FROM clock_timestamp())) * 1000)::float8 AS "delayMs"
      FROM (${this.#batch(filter)}) AS batch ORDER BY seq`,
    )
  }

  /**
   * Sets aside the rows for which `oldest` fails, such as those that are not valid in the database's encoding. Only the
   * server can tell which they are.
   */
  async setAsideUnreadable(filter: Filter): Promise<void> {
    const fields = `size, ${MESSAGE_COLUMNS}`.replace(/\w+/g, 'one.$&')
    const text = `DO $do$ DECLARE one record; BEGIN
      FOR one IN ${this.#batch(filter)} LOOP
        BEGIN
          PERFORM convert_to(concat(id, ' ', topic, ' ', key, ' ', CASE WHEN size <= ${filter.maxRowBytes}
            THEN concat(body, ' ', ${HEADERS}) END), 'UTF8') FROM (SELECT ${fields}) AS fields;
        EXCEPTION WHEN data_exception OR program_limit_exceeded OR feature_not_supported THEN
          INSERT INTO ${this.#failed} (${MESSAGE_COLUMNS}, reason)
            SELECT ${MESSAGE_COLUMNS}, SQLERRM FROM (SELECT ${fields}) AS fields;
          IF FOUND THEN DELETE FROM ${this.#outbox} WHERE seq = one.seq; END IF;
          IF NOT FOUND THEN
            RAISE 'cannot set a row aside, because of row-level security or a trigger';
          END IF;
        END;
      END LOOP;
    END $do$`
    await this.#session.write({ text })
  }

  /** @throws {OutboxDatabaseError} also if a row is still there afterwards. */
  async remove(rows: readonly Row[]): Promise<void> {
    if (rows.length === 0) return
    const text = `WITH gone AS (DELETE FROM ${this.#outbox} WHERE ${LISTED} RETURNING 1)
      SELECT count(*)::int AS count FROM gone`
    const [gone] = await this.#session.write<{ count: number }>({ text, values: listOf(rows) })
    if (gone!.count < rows.length) await this.#expectGone(rows)
  }

  /** Deletes the earlier rows with the topic and id of one of these. */
  async removeEarlier(rows: readonly Row[]): Promise<void> {
    if (rows.length === 0) return
    const text = `DELETE FROM ${this.#outbox} AS earlier
      USING (SELECT seq, topic, id FROM ${this.#outbox} WHERE ${LISTED}) AS later
      WHERE earlier.topic = later.topic AND earlier.id = later.id AND earlier.seq < later.seq`
    await this.#session.write({ text, values: listOf(rows) })
  }

  /**
   * Deletes the jobs that a later row cancels or replaces, and returns the highest `seq`. Cancellations stay, since they also act on
   * what nsqd has.
   */
  async removeSuperseded(): Promise<bigint> {
    const text = `WITH later AS (SELECT topic, id, max(seq) AS seq FROM ${this.#outbox}
        WHERE ${hasHeader('##cancel')} OR ${hasHeader('##replace')} GROUP BY topic, id),
      gone AS (DELETE FROM ${this.#outbox} AS earlier USING later
        WHERE earlier.topic = later.topic AND earlier.id = later.id AND earlier.seq < later.seq
          AND NOT ${hasHeader('##cancel')})
      SELECT coalesce(max(seq), 0)::text AS seq FROM ${this.#outbox}`
    const [last] = await this.#session.write<{ seq: string }>({ text })
    return BigInt(last!.seq)
  }

  async setAside(failures: readonly Failure[]): Promise<void> {
    if (failures.length === 0) return
    const rows = failures.map(({ row }) => row)
    const reasons = failures.map(({ row, reason }) => [row.seq, ascii(reason)])
    const text = `WITH deleted AS (DELETE FROM ${this.#outbox} WHERE ${LISTED} RETURNING *),
      inserted AS (INSERT INTO ${this.#failed} (${MESSAGE_COLUMNS}, reason)
        SELECT ${MESSAGE_COLUMNS}, $3::jsonb ->> seq::text FROM deleted ORDER BY seq RETURNING 1)
      SELECT count, ${failIfSkipped('INSERT', 'count - (SELECT count(*) FROM inserted)')}
      FROM (SELECT count(*)::int AS count FROM deleted) AS moved`
    const values = [...listOf(rows), JSON.stringify(Object.fromEntries(reasons))]
    const [moved] = await this.#session
      .write<{ count: number }>({ text, values })
      .catch((error: Error) => explainSkipped(error, this.name, `${this.name}_failed`))
    if (moved!.count < rows.length) await this.#expectGone(rows)
  }

  expectWritable(): Promise<void> {
    return this.#session.read(expectWritable)
  }

  async backlog(): Promise<Backlog> {
    const [row] = await this.#read<Backlog>(
      `SELECT (SELECT count(*) FROM ${this.#failed})::float8 AS failed, greatest(0,
        extract(epoch FROM clock_timestamp()) -
        (SELECT extract(epoch FROM created_at) FROM ${this.#outbox}
          WHERE ${IS_DUE} ORDER BY seq LIMIT 1))::float8 AS "lagSeconds"`,
    )
    return row!
  }

  /** The `seq` of the oldest row that is due. */
  async oldestDue(): Promise<string | undefined> {
    const text = `SELECT seq FROM ${this.#outbox} WHERE ${IS_DUE} ORDER BY seq LIMIT 1`
    return (await this.#read<{ seq: string }>(text))[0]?.seq
  }

  /** A topic with rows that only the default limit holds back. */
  async untriedTopic({ defaultDelayMs, delayMsByTopic }: DelayLimits): Promise<string | undefined> {
    const text = `SELECT topic FROM ${this.#outbox} WHERE deliver_at > ${fromNow(defaultDelayMs)}
      AND topic <> ALL(${textArray([...delayMsByTopic.keys()])}) ORDER BY seq LIMIT 1`
    return (await this.#read<{ topic: string }>(text))[0]?.topic
  }

  /** Counts the whole table, so it is for operators and not for polling. */
  async pending(): Promise<number> {
    const text = `SELECT count(*)::float8 AS count FROM ${this.#outbox}`
    return (await this.#read<{ count: number }>(text))[0]!.count
  }

  /** A query for the next batch, without parameters, which a DO block cannot take. */
  #batch({ exceptTopics, limits }: Filter): string {
    return `SELECT * FROM (
        SELECT *, sum(size) OVER (ORDER BY seq) - size AS before FROM (
          SELECT seq, ${MESSAGE_COLUMNS}, coalesce(${BODY_SIZE}, 0) + coalesce(octet_length(headers::text), 0) AS size
          FROM ${this.#outbox} WHERE topic <> ALL(${textArray(exceptTopics)})
            AND (deliver_at > ${latestDueTime(limits)} AND isfinite(deliver_at)) IS NOT TRUE
            AND ${this.#session.isLockedTable}
          ORDER BY seq LIMIT ${BATCH_ROWS}) AS oldest
      ) AS sized WHERE before < ${BATCH_BYTES}`
  }

  /** Another relay may have deleted the rows that a statement missed. */
  async #expectGone(rows: readonly Row[]): Promise<void> {
    const left = await this.#read(`SELECT FROM ${this.#outbox} WHERE ${LISTED}`, listOf(rows))
    if (left.length > 0) throw skipped('DELETE', this.name, left.length)
  }

  #read<T extends object>(text: string, values?: unknown[]): Promise<T[]> {
    return this.#session.read((database) => database.query<T>({ text, values }))
  }
}

/** Parses only the headers that mention the name, because parsing is slow and fails for some valid JSON. */
function hasHeader(name: string): string {
  return `(CASE WHEN strpos(headers::text, '"${name}"') > 0 THEN headers -> '${name}' IS NOT NULL ELSE false END)`
}

function textArray(texts: readonly string[]): string {
  const items = texts.map(
    (text) => `convert_from(decode('${Buffer.from(text).toString('hex')}', 'hex'), 'UTF8')`,
  )
  return `(SELECT ARRAY[${items.join()}]::text[])::text[]`
}

/** NULL for Infinity. */
function fromNow(delayMs: number): string {
  return `(SELECT statement_timestamp() + ${delayMs === Infinity ? 'NULL' : delayMs}::float8 * interval '1 ms')`
}

function latestDueTime({ defaultDelayMs, delayMsByTopic }: DelayLimits): string {
  const cases = [...new Set(delayMsByTopic.values())]
    .filter((limitMs) => limitMs !== defaultDelayMs)
    .map((limitMs) => {
      const topics = [...delayMsByTopic.keys()].filter((one) => delayMsByTopic.get(one) === limitMs)
      return `WHEN topic = ANY(${textArray(topics)}) THEN ${fromNow(limitMs)}`
    })
  const otherwise = fromNow(defaultDelayMs)
  return cases.length === 0 ? otherwise : `(CASE ${cases.join(' ')} ELSE ${otherwise} END)`
}

/** The parameters of `LISTED`. */
function listOf(rows: readonly Row[]): string[] {
  const ids = rows.map(({ seq, id }) => `"${seq}":${JSON.stringify(id)}`)
  return [`{${rows.map(({ seq }) => seq).join()}}`, `{${ids.join()}}`]
}

/** A reason may quote characters that the database cannot store. */
function ascii(text: string): string {
  return text.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
