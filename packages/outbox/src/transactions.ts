// Runs a statement in the transaction of a database library, which is recognized by its shape and never imported.

/** A `Client` or `PoolClient` of `pg`, or anything else with its `query` method. */
export interface OutboxClient {
  query(text: string, values: unknown[]): Promise<unknown>
}

/** A client of `pg`, or the transaction of TypeORM, Prisma, Knex, Kysely, Drizzle or postgres.js. */
export type OutboxTransaction =
  | OutboxClient
  | { $executeRawUnsafe(text: string, ...values: never[]): unknown }
  | { readonly isTransaction?: boolean | undefined; raw(text: string, values: never): unknown }
  | { readonly isTransaction: boolean; executeQuery(query: never): unknown }
  | { rollback(): unknown; execute(query: never): unknown }
  | { unsafe(text: string, values: never): unknown }

type Run = (text: string, values: unknown[]) => unknown
type Method = (...args: unknown[]) => unknown
/** Prisma's are proxies, on which `in` and a read can disagree, so properties are only read. */
type Shape = Readonly<Record<string, unknown>>

interface Library {
  readonly matches: (given: Shape) => boolean
  /** False if it would take any connection of a pool. */
  readonly isBound: (given: Shape) => boolean
  /** What was passed then, and what to pass instead. */
  readonly advice: readonly [string, string]
  readonly run: (given: Shape, text: string, values: unknown[]) => unknown
}

const has = (given: Shape, ...names: string[]): boolean =>
  names.every((name) => typeof given[name] === 'function')
const call = (given: Shape, name: string, ...args: unknown[]): unknown =>
  (given[name] as Method)(...args)
/** A `DataSource` and a repository run their queries through a manager. */
const managerOf = (given: Shape): Shape => (given['manager'] as Shape | undefined) ?? given

/** Whatever has a `query` method is used through it, even if it also has the methods of another library. */
const LIBRARIES: readonly Library[] = [
  {
    matches: (given) => managerOf(given)['@instanceof'] === Symbol.for('EntityManager'),
    isBound: (given) => managerOf(given)['queryRunner'] !== undefined,
    advice: ["TypeORM's DataSource or its manager", 'the manager from dataSource.transaction()'],
    async run(given, text, values) {
      await call(given, 'query', text, values)
      if ((managerOf(given)['queryRunner'] as Shape | undefined)?.['isTransactionActive'] === false)
        warnOnce(OUTSIDE)
    },
  },
  {
    matches: (given) => has(given, 'query'),
    isBound: (given) => !('idleCount' in given),
    advice: ['a Pool', 'the client from pool.connect()'],
    async run(given, text, values) {
      await call(given, 'query', text, values)
      if (has(given, 'getTransactionStatus') && call(given, 'getTransactionStatus') === 'I')
        warnOnce(OUTSIDE)
    },
  },
  {
    matches: (given) => has(given, '$executeRawUnsafe'),
    isBound: (given) => !has(given, '$connect'),
    advice: ['a PrismaClient', 'the argument of the callback of $transaction()'],
    run: (given, text, values) => call(given, '$executeRawUnsafe', text, ...values),
  },
  {
    matches: (given) => has(given, 'raw', 'queryBuilder'),
    isBound: (given) => given['isTransaction'] === true,
    advice: ['a Knex instance', 'the transaction from knex.transaction()'],
    run: (given, text, values) => call(given, 'raw', text.replace(/\$\d+/g, '?'), values),
  },
  {
    matches: (given) => has(given, 'executeQuery', 'selectFrom'),
    isBound: (given) => given['isTransaction'] === true,
    advice: ['a Kysely instance', 'the transaction from db.transaction().execute()'],
    run: (given, sql, parameters) =>
      call(given, 'executeQuery', {
        sql,
        parameters,
        query: { kind: 'RawNode', sqlFragments: [sql], parameters: [] },
        queryId: { queryId: 'tsq_outbox' },
      }),
  },
  {
    matches: (given) => has(given, 'execute', 'selectDistinctOn'),
    isBound: (given) => has(given, 'rollback'),
    advice: ['a Drizzle database', 'the argument of the callback of db.transaction()'],
    run: (given, sql, params) =>
      call(given, 'execute', { getSQL: () => ({ toQuery: () => ({ sql, params }) }) }),
  },
  {
    matches: (given) => typeof given === 'function' && has(given, 'unsafe'),
    isBound: (given) => has(given, 'savepoint') || has(given, 'release'),
    advice: ['the pool of postgres.js', 'the argument of the callback of sql.begin()'],
    run: (given, text, values) => call(given, 'unsafe', text, values),
  },
]

/** @throws {TypeError} for what is no transaction, or would run the statement outside one. */
export function runnerFor(transaction: OutboxTransaction): Run {
  const given = Object(transaction) as Shape
  const library = LIBRARIES.find(({ matches }) => matches(given))
  if (library === undefined) {
    throw new TypeError(
      'expected a transaction of pg, Prisma, Drizzle, Knex, Kysely, TypeORM or postgres.js, or an object with query(text, values)',
    )
  }
  const [wrong, right] = library.advice
  if (!library.isBound(given))
    throw new TypeError(`${wrong} would insert outside your transaction; pass ${right}`)
  return (text, values) => library.run(given, text, values)
}

/** On a single connection this may be intended, so it is no error. */
const OUTSIDE = 'an outbox row was inserted outside a transaction, and committed at once'
const warned = new Set<string>()

function warnOnce(text: string): void {
  if (warned.has(text)) return
  warned.add(text)
  process.emitWarning(text, { code: 'TSQ_OUTBOX_NO_TRANSACTION' })
}
