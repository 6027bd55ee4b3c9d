// The writer's side of the outbox. It ships in the `tsq` package and does not import pg.

import { encodeJson, type MessageHeaders, type Tracing, type TypedTopic } from '@tsq/client'
import { checkHeaders, encodeHeaders, parseTopicName, SKIP_HEADER } from '@tsq/protocol'
import {
  checkCall,
  expecting,
  guard,
  isOptions,
  jsonText,
  kindOf,
  optionsOf,
  type PlainTimes,
  RULES,
  type TemporalDuration,
  unknownOption,
  withPlainTimes,
} from '@tsq/protocol/calls'

import { checkTable, DEFAULT_TABLE, quoted } from './names.ts'
import { FALLBACK_ID_SQL } from './sql/schema.ts'
import { type OutboxTransaction, runnerFor } from './transactions.ts'

export interface OutboxOptions {
  /** The table that `tsq outbox create` made; `tsq_outbox` by default. */
  readonly table?: string | undefined
  /** A larger body is refused, since nsqd would refuse it after the commit. It should equal nsqd's `--max-msg-size`; 1 MiB by default. */
  readonly maxMessageBytes?: number | undefined
  /** Creates an OpenTelemetry span for every publish, and stores its context in the message's headers. */
  readonly tracing?: Tracing | undefined
}

export interface OutboxMessageOptions {
  /** The ordering key. */
  readonly key?: string | undefined
  /**
   * The deduplication id; by default a random UUID, which ranks below the id in the body with `dedupe_by=json:/…`.
   * If the id belongs to a message with another body or key, the relay sets this one aside and reports it.
   */
  readonly id?: string | undefined
  /** Makes a message whose `id` is taken a duplicate, even if its content differs. */
  readonly skipIfTaken?: boolean | undefined
  /** Minimum delay before delivery, counted from this call. */
  readonly delayMs?: number | TemporalDuration | undefined
  /** Time to live, counted from when the relay publishes the message. */
  readonly ttlMs?: number | TemporalDuration | undefined
  readonly headers?: MessageHeaders | undefined
}

const OPTIONS: readonly string[] = ['key', 'id', 'skipIfTaken', 'delayMs', 'ttlMs', 'headers']
const invalid = (text: string): Error => new TypeError(text)
const MESSAGE_OPTIONS = expecting('options', RULES.object, { isOptional: true })
const NEW_OUTBOX = {
  name: 'new Outbox',
  parameters: [
    optionsOf(
      { table: undefined, maxMessageBytes: undefined, tracing: undefined },
      { 'db pool client connection': 'pass the transaction to each publish' },
    ),
  ],
}
const DEFAULT_MAX_MESSAGE_BYTES = 2 ** 20
const COLUMN_HEADERS = ['##key', '##id', '##defer']
/** The JSON escapes of NUL and of a surrogate without its other half. */
const UNSTORABLE = /\\u0000|\\ud[89ab]..(?!\\ud[c-f])|(?<!\\ud[89ab]..)\\ud[c-f]/i

/**
 * Publishes as part of a PostgreSQL transaction: the message is sent by `tsq outbox relay` if the transaction commits.
 *
 * ```ts
 * const outbox = new Outbox<{ orders: { total: number } }>()
 * await outbox.publish(client, 'orders', { total: 42 }, { key: 'ann' })
 * ```
 *
 * @typeParam Topics the type of each topic's bodies.
 */
export class Outbox<Topics extends object = Record<string, unknown>> {
  static {
    guard<Outbox, unknown>(this.prototype, {
      name: 'outbox',
      methods: {
        publish: ['transaction', 'topic', 'body', MESSAGE_OPTIONS],
        publishJson: ['transaction', 'typedTopic', 'value', MESSAGE_OPTIONS],
      },
      invalid,
    })
  }

  readonly #insert: string
  readonly #maxBytes: number
  readonly #tracing: Tracing | undefined

  /** @throws {TypeError} for an invalid table name, `maxMessageBytes` or `tracing`. */
  constructor(options: OutboxOptions = {}) {
    checkCall(NEW_OUTBOX, arguments, invalid)
    const { table = DEFAULT_TABLE, maxMessageBytes = DEFAULT_MAX_MESSAGE_BYTES, tracing } = options
    if (!Number.isSafeInteger(maxMessageBytes) || maxMessageBytes < 1)
      throw new TypeError('maxMessageBytes must be a positive integer')
    this.#maxBytes = maxMessageBytes
    if (tracing && tracing.kind !== 'tsq tracing')
      throw new TypeError('tracing must be the result of tracing() from tsq/otel')
    this.#tracing = tracing
    checkTable(table)
    this.#insert = insertSql(table, 1)
  }

  /**
   * Inserts a message. Strings and bytes are sent as they are, anything else as JSON.
   *
   * @param client the transaction of pg, Prisma, Drizzle, Knex, Kysely, TypeORM or postgres.js.
   * @throws {TypeError} for an invalid message or what is no transaction, before any SQL runs, so the transaction stays usable.
   */
  async publish<Topic extends keyof Topics & string>(
    client: OutboxTransaction,
    topic: Topic,
    body: Topics[Topic],
    options: OutboxMessageOptions = {},
  ): Promise<void> {
    await this.#insertRow(client, topic, body, options)
  }

  /**
   * Validates a value like `Producer.publishJson`, and inserts it as JSON.
   *
   * @throws {ValidationError} before any SQL runs.
   */
  async publishJson<Input>(
    client: OutboxTransaction,
    topic: TypedTopic<Input, unknown>,
    value: NoInfer<Input>,
    options: OutboxMessageOptions = {},
  ): Promise<void> {
    const body = await encodeJson(topic, value)
    await this.#insertRow(client, topic.topic, body, options)
  }

  async #insertRow(
    client: OutboxTransaction,
    topic: string,
    body: unknown,
    given: OutboxMessageOptions,
  ): Promise<void> {
    const run = runnerFor(client)
    const options = withPlainTimes(given, invalid)
    if (typeof topic !== 'string' || parseTopicName(topic) === undefined)
      throw new TypeError(`invalid topic name ${JSON.stringify(topic)}`)
    checkOptions(options)
    const insert = async (trace?: MessageHeaders): Promise<void> => {
      const headers = { ...options.headers, ...trace }
      const values = rowValues(topic, body, { ...options, headers })
      const [, text, bytes] = values as [string, string | null, Buffer | null]
      const size = Buffer.byteLength(text ?? bytes!)
      if (size > this.#maxBytes)
        throw new TypeError(
          `body too big ${size} > ${this.#maxBytes} (see the option maxMessageBytes)`,
        )
      await run(this.#insert, values)
    }
    const publish = { topic, address: undefined, batchSize: undefined }
    await (this.#tracing ? this.#tracing.send(publish, insert) : insert())
  }
}

/**
 * Its parameters are the {@link rowValues} of each row.
 *
 * @param condition inserts the rows only if this holds.
 * @internal
 */
export function insertSql(table: string, rowCount: number, condition?: string): string {
  // Drivers encode a value by the type of its parameter, and some would encode JSON text a second time.
  const row = `($::text, $::text, $::bytea, $::text, coalesce($::text, ${FALLBACK_ID_SQL}), $::text::json,
    clock_timestamp() + $::float8 * interval '1 ms')`
  let parameter = 0
  const rows = Array.from({ length: rowCount }, () => row.replaceAll('$', () => `$${++parameter}`))
  const values = `VALUES ${rows.join()}`
  const source =
    condition === undefined ? values : `SELECT * FROM (${values}) AS given WHERE ${condition}`
  return `INSERT INTO ${quoted(table)} (topic, body, body_bytes, key, id, headers, deliver_at) ${source}`
}

/** @internal */
export function rowValues(
  topic: string,
  body: unknown,
  options: PlainTimes<OutboxMessageOptions>,
): unknown[] {
  checkOptions(options)
  const { key, id, delayMs } = options
  const values = [topic, ...bodyColumns(body), key, id, headersColumn(options), delayMs]
  return values.map((value) => value ?? null)
}

function checkOptions(options: PlainTimes<OutboxMessageOptions>): void {
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name))
  if (unknown !== undefined)
    throw new TypeError(`unknown option "${unknown}"; ${unknownOption(unknown, OPTIONS)}`)
  const { delayMs = 0, key, id, headers, skipIfTaken = false } = options
  if (typeof skipIfTaken !== 'boolean') throw new TypeError('skipIfTaken must be true or false')
  if (skipIfTaken && id === undefined) throw new TypeError('skipIfTaken needs an id')
  if (typeof key === 'function' || typeof id === 'function')
    throw new TypeError('key and id must be strings, not functions')
  if (headers !== undefined && !isOptions(headers))
    throw new TypeError(`the option headers must be a plain object, not ${kindOf(headers)}`)
  if (!Number.isSafeInteger(delayMs) || delayMs < 0)
    throw new TypeError(`delayMs ${delayMs} is not a non-negative integer`)
  if ([key, id].some((text) => typeof text === 'string' && text.includes('\0')))
    throw new TypeError('PostgreSQL cannot store a NUL character in a key or id')
  // The driver would replace it, and no call would find the id that was given.
  if ([key, id].some((text) => typeof text === 'string' && !text.isWellFormed()))
    throw new TypeError('PostgreSQL cannot store a lone surrogate in a key or id')
}

function bodyColumns(body: unknown): [text: string | undefined, bytes: Buffer | undefined] {
  const content =
    body instanceof Uint8Array || typeof body === 'string' || body === undefined
      ? body
      : jsonText('the body', body, invalid)
  if (content === undefined || content.length === 0) throw new TypeError('body is empty')
  // A text column cannot hold NUL.
  const isText = typeof content === 'string' && !content.includes('\0')
  return isText ? [content, undefined] : [undefined, Buffer.from(content)]
}

/** Also checks the key and the id, which nsqd receives as headers. */
function headersColumn(options: PlainTimes<OutboxMessageOptions>): string | undefined {
  const { key, id, ttlMs, skipIfTaken, headers = {} } = options
  const reserved = COLUMN_HEADERS.find((name) => name in headers)
  if (reserved !== undefined)
    throw new TypeError(`header ${reserved} is reserved; use the option key, id or delayMs`)
  const stored = {
    ...headers,
    ...(ttlMs !== undefined && { '##ttl': String(ttlMs) }),
    ...(skipIfTaken && { [SKIP_HEADER]: 'true' }),
  }
  const sent = Buffer.from(encodeHeaders({ ...stored, '##key': key, '##id': id }))
  try {
    checkHeaders(sent, 0, sent.length)
  } catch (cause) {
    throw new TypeError((cause as Error).message, { cause })
  }
  if (Object.keys(stored).length === 0) return undefined
  const json = encodeHeaders(stored)
  if (UNSTORABLE.test(json.replaceAll('\\\\', '')))
    throw new TypeError('PostgreSQL cannot store a NUL character or a lone surrogate in a header')
  return json
}
