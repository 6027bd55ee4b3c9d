import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, test } from 'node:test'

import { postgresMissing, TestPostgres, urlOfAll } from '@tsq/testing/postgres'
import { Outbox, type OutboxTransaction } from 'tsq'

import { installLibraries } from './libraries/install.ts'
import { outboxCommand } from './setup.ts'

const skip = postgresMissing()
const load = createRequire(`${skip === false ? installLibraries() : import.meta.dirname}/`)
const postgres = skip === false ? await TestPostgres.listen() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
const url = postgres === undefined ? '' : urlOfAll(postgres)

type Work = (transaction: OutboxTransaction) => Promise<void>

interface Library {
  /** What takes any connection of the pool. */
  readonly pools: readonly OutboxTransaction[]
  transaction(work: Work): Promise<unknown>
  close(): Promise<unknown>
}

const newPool = () => new (load('pg').Pool)({ connectionString: url })
const newSql = () => (load('postgres').default ?? load('postgres'))(url)

function drizzle(driver: string, client: { end(): Promise<void> }): Library {
  const db = load(`drizzle-orm/${driver}`).drizzle(client)
  return { pools: [db], transaction: (work) => db.transaction(work), close: () => client.end() }
}

const LIBRARIES: Record<string, () => Library | Promise<Library>> = {
  Prisma() {
    const adapter = new (load('@prisma/adapter-pg').PrismaPg)({ connectionString: url })
    const db = new (load('@prisma/client').PrismaClient)({ adapter })
    const extended = db.$extends({})
    return {
      pools: [db, extended],
      transaction: (work) => extended.$transaction(work),
      close: () => db.$disconnect(),
    }
  },
  'Drizzle on pg': () => drizzle('node-postgres', newPool()),
  'Drizzle on postgres.js': () => drizzle('postgres-js', newSql()),
  Knex() {
    const db = load('knex')({ client: 'pg', connection: url })
    return { pools: [db], transaction: (work) => db.transaction(work), close: () => db.destroy() }
  },
  Kysely() {
    const { Kysely, PostgresDialect, CamelCasePlugin } = load('kysely')
    const dialect = new PostgresDialect({ pool: newPool() })
    const db = new Kysely({ dialect, plugins: [new CamelCasePlugin()] })
    return {
      pools: [db],
      transaction: (work) => db.transaction().execute(work),
      close: () => db.destroy(),
    }
  },
  async TypeORM() {
    const { DataSource, EntitySchema } = load('typeorm')
    const entity = new EntitySchema({ name: 'a', columns: { id: { type: 'int', primary: true } } })
    const db = await new DataSource({ type: 'postgres', url, entities: [entity] }).initialize()
    return {
      pools: [db, db.manager, db.getRepository(entity)],
      transaction: (work) => db.transaction(work),
      close: () => db.destroy(),
    }
  },
  'postgres.js'() {
    const sql = newSql()
    return { pools: [sql], transaction: (work) => sql.begin(work), close: () => sql.end() }
  },
}

for (const [i, [name, open]] of Object.entries(LIBRARIES).entries()) {
  test(`${name}: a row commits and rolls back with the transaction`, { skip }, async (t) => {
    const table = `outbox_${i}`
    await outboxCommand('create', `--postgres-url=${url}`, `--table=${table}`)
    const outbox = new Outbox({ table })
    const library = await open()
    t.after(() => library.close())
    // Text that a library might take for a placeholder or a date.
    const [text, key] = ["? $1 :a 'é'", '2026-01-01T00:00:00.000Z']

    await library.transaction(async (transaction) => {
      const options = { key, id: '007', delayMs: 3_600_000, ttlMs: 50, headers: { a: [1] } }
      await outbox.publish(transaction, 't', { text }, options)
      await outbox.publish(transaction, 't', Uint8Array.of(0, 255), { id: 'bytes' })
    })
    const rollingBack = library.transaction(async (transaction) => {
      await outbox.publish(transaction, 't', 'rolled back')
      throw new Error('roll back')
    })
    await assert.rejects(rollingBack, /roll back/)
    for (const pool of library.pools)
      await assert.rejects(outbox.publish(pool, 't', 'outside'), /outside your transaction/)

    const rows = await postgres!.query(`SELECT id, key, body, body_bytes, headers,
      deliver_at > now() + interval '50 min' FROM ${table} ORDER BY seq`)
    assert.deepEqual(rows.map(Object.values), [
      ['007', key, JSON.stringify({ text }), null, { a: [1], '##ttl': '50' }, true],
      ['bytes', null, null, Buffer.of(0, 255), null, null],
    ])
  })
}
