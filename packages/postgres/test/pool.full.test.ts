import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'

import { findFreePort, makeCertificates } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { types } from 'pg'

import { PostgresDatabase } from '../src/database.ts'
import type { PostgresPool } from '../src/pool.ts'

const skip = postgresMissing()
const certificates = makeCertificates()
const servers: TestPostgres[] = []
after(() => Promise.all(servers.map((server) => server[Symbol.asyncDispose]())))

async function start(isTls: boolean): Promise<TestPostgres> {
  const port = await findFreePort()
  const server = await TestPostgres.start(
    ['listen_addresses=127.0.0.1', `port=${port}`, `ssl=${isTls}`],
    {
      'server.crt': readFileSync(certificates.cert, 'utf8'),
      'server.key': readFileSync(certificates.key, 'utf8'),
      'pg_hba.conf': `local all all trust\nhostnossl template1 all all ${isTls ? 'reject' : 'trust'}\nhost all scram all scram-sha-256\nhost all clear all password\nhost all all all trust\n`,
    },
  )
  servers.push(server)
  return server
}

const [tls, plain] = skip === false ? await Promise.all([start(true), start(false)]) : []
const SESSION = {
  text: 'SELECT ssl, inet_server_port() AS port FROM pg_stat_ssl WHERE pid = pg_backend_pid()',
}

function open(rest: string, warnings: string[] = []): Promise<PostgresDatabase> {
  const url = `postgres://${rest.includes('@') ? '' : 'tsq@'}${rest}`
  return PostgresDatabase.open(url, { name: 'test', table: 'data', warn: (x) => warnings.push(x) })
}

const poolOf = (database: PostgresDatabase): PostgresPool =>
  database.pool({ size: 1, timeoutMs: 8_000 })

async function session(rest: string): Promise<unknown> {
  const pool = poolOf(await open(rest))
  try {
    return (await pool.query(SESSION))[0]
  } finally {
    await pool.close()
  }
}

test('each sslmode encrypts and verifies as documented', { skip }, async () => {
  const [ca, stranger] = [certificates.ca, certificates.strangerCert]
  for (const [{ port }, rest, expected] of [
    [tls!, 'postgres', true],
    [tls!, 'postgres?sslmode=allow', false],
    [tls!, 'template1?sslmode=allow', true],
    [plain!, 'postgres', false],
    [tls!, 'postgres?sslmode=prefer', true],
    [tls!, 'postgres?sslmode=require', true],
    [tls!, `postgres?sslmode=verify-full&sslrootcert=${ca}`, true],
    [tls!, `postgres?sslmode=require&sslrootcert=${stranger}`, /certificate/],
    [tls!, 'postgres?sslmode=verify-full', /certificate/],
    [tls!, 'postgres?sslmode=verify-ca', /certificate/],
    [tls!, 'postgres?sslmode=verify_full', /certificate/],
    [tls!, 'postgres?sslrootcert=system', /certificate/],
    [tls!, 'postgres?ssl=true', /certificate/],
    [plain!, 'postgres?sslmode=prefer', false],
    [plain!, 'postgres?sslmode=require', /does not support SSL/],
  ] as const) {
    const connecting = session(`127.0.0.1:${port}/${rest}`)
    if (expected instanceof RegExp) await assert.rejects(connecting, expected, rest)
    else assert.deepEqual(await connecting, { ssl: expected, port }, rest)
  }
})

test('a host that is down is skipped, and TLS is still preferred', { skip }, async () => {
  const [down, { port }] = [await findFreePort(), tls!]
  for (const rest of [
    `127.0.0.1:${down},127.0.0.1:${port}/postgres?sslmode=prefer`,
    `/postgres?host=127.0.0.1,127.0.0.1&port=${down},${port}&sslmode=prefer`,
  ]) {
    assert.deepEqual(await session(rest), { ssl: true, port })
  }
  await assert.rejects(session(`127.0.0.1:${down},127.0.0.1:${down}/postgres`), /ECONNREFUSED/)
})

test('channel binding and the authentication method are enforced', { skip }, async () => {
  for (const server of [tls!, plain!])
    await server.query("CREATE USER scram PASSWORD 'p#w'; CREATE USER clear PASSWORD 'p#w'")
  for (const [{ port }, user, query, expected] of [
    [tls!, 'scram', 'channel_binding=require', true],
    [tls!, 'clear', 'channel_binding=require', /needs SCRAM-SHA-256-PLUS.*"password"/],
    [tls!, 'tsq', 'channel_binding=require', /"none"/],
    [plain!, 'scram', 'channel_binding=require', /does not support SSL/],
    [plain!, 'scram', 'require_auth=scram-sha-256', false],
    [plain!, 'clear', 'require_auth=!password,!md5', /require_auth.*"password"/],
    [plain!, 'tsq', 'require_auth=scram-sha-256', /"none"/],
  ] as const) {
    const connecting = session(`${user}:p#w@127.0.0.1:${port}/postgres?${query}`)
    if (expected instanceof RegExp) await assert.rejects(connecting, expected, query)
    else assert.deepEqual(await connecting, { ssl: expected, port }, query)
  }
})

test('dbname is honoured, unless the data is where it was ignored', { skip }, async () => {
  await plain!.query('CREATE DATABASE shop')
  const chosen = async (path: string): Promise<string> => {
    const warnings: string[] = []
    const pool = poolOf(await open(`127.0.0.1:${plain!.port}/${path}?dbname=shop`, warnings))
    const [row] = await pool.query<{ name: string }>({ text: 'SELECT current_database() AS name' })
    await pool.close()
    return [row!.name, ...warnings].join()
  }
  assert.deepEqual([await chosen('absent'), await chosen('postgres')], ['shop', 'shop'])
  await plain!.query('CREATE TABLE data ()')
  assert.match(
    await chosen('postgres'),
    /^postgres,using the table data in the database "postgres"/,
  )
})

test(
  "values depend neither on the application's parsers nor on bytea_output",
  { skip },
  async (t) => {
    const { BOOL, BYTEA, INT4, INT8, OID, FLOAT8 } = types.builtins
    for (const oid of [BOOL, BYTEA, INT4, INT8, OID, FLOAT8, types.builtins.JSON]) {
      const before = types.getTypeParser(oid)
      types.setTypeParser(oid, () => 'replaced')
      t.after(() => types.setTypeParser(oid, before))
    }
    const pool = poolOf(
      await open(`127.0.0.1:${plain!.port}/postgres?options=-cbytea_output=escape`),
    )
    t.after(() => pool.close())
    const [row] = await pool.query({
      text: `SELECT true AS a, 'ab'::bytea AS b, 1 AS c, 2::bigint AS d, 3::oid AS e, '-Infinity'::float8 AS f, '[4]'::json AS g`,
    })
    assert.deepEqual(Object.values(row!), [true, Buffer.from('ab'), 1, '2', 3, -Infinity, [4]])
  },
)

test('all pools move together to the host that accepts writes', { skip }, async (t) => {
  const database = await open(`127.0.0.1:${plain!.port},127.0.0.1:${tls!.port}/postgres`)
  const [writer, reader] = [poolOf(database), poolOf(database)]
  t.after(() => Promise.all([writer.close(), reader.close()]))
  let changes = 0
  database.onServerChange(() => changes++)
  assert.deepEqual(await reader.query(SESSION), [{ ssl: false, port: plain!.port }])
  const reading = assert.rejects(reader.query({ text: 'SELECT pg_sleep(7)' }), /terminated/)
  await plain!.query('ALTER DATABASE postgres SET default_transaction_read_only = on')
  for (const pool of [writer, reader])
    assert.deepEqual(await pool.query(SESSION), [{ ssl: true, port: tls!.port }])
  await reading
  assert.equal(changes, 1)
})
