import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect as connectTcp, createServer } from 'node:net'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { NsqdProcess, until } from '@tsq/testing'
import { poolerMissing, TestPooler, TestPostgres } from '@tsq/testing/postgres'

import { connect, emptied, localRelay, metric, outboxCommand, startRelay } from './setup.ts'

const LEFT_BEHIND = `SELECT name FROM pg_settings WHERE source = 'session' AND name <> 'application_name'
  UNION ALL SELECT pg_listening_channels()`
const skip = poolerMissing()
const postgres = skip === false ? await TestPostgres.listen() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
const command = (url: string, table: string, ...words: string[]) =>
  outboxCommand(...words, `--postgres-url=${url}`, `--table=${table}`)

/** Changes a setting of a pooler while its clients stay connected. */
async function configure(pooler: TestPooler, name: string, value: string): Promise<void> {
  await using admin = await connect(pooler.url.replace(/postgres$/, 'pgbouncer'))
  await admin.query(`SET ${name} = '${value}'`)
}

test(
  "nothing stays on a pooler's only connection, which the application shares",
  { skip },
  async () => {
    await postgres!.query("ALTER ROLE tsq SET default_transaction_isolation = 'serializable'")
    await using pooler = await TestPooler.start(postgres!, 1)
    await using app = await connect(pooler.url)
    const state = async () =>
      (
        await app.query(`SELECT name, setting FROM pg_settings UNION ALL SELECT 'pid', pg_backend_pid()::text
        UNION ALL SELECT name, '' FROM pg_prepared_statements UNION ALL SELECT pg_listening_channels(), ''
        UNION ALL SELECT mode, '' FROM pg_locks WHERE locktype = 'advisory'`)
      ).rows
    const before = await state()
    assert.equal((await command(pooler.url, 'shared', 'create')).code, 0)
    {
      await using one = await localRelay(pooler.url, 'shared')
      await until('it is active', () => one.relay.isActive)
      await app.query(`INSERT INTO shared (topic, body, deliver_at)
      VALUES ('t', 'a', NULL), ('t', 'never', 'infinity')`)
      await emptied(app, 'shared')
      assert.deepEqual([await one.stored(), await state()], [1, before])
    }
    for (const [verb, ...flags] of [['status'], ['retry', '--yes'], ['drop', '--yes']] as const)
      assert.equal((await command(pooler.url, 'shared', verb, ...flags)).code, 0)
    assert.deepEqual(await state(), before)
  },
)

test('one relay stays active, and is replaced when it dies', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 4)
  await using nsqd = await NsqdProcess.start()
  await command(pooler.url, 'jobs', 'create')
  await using first = await startRelay(pooler.url, nsqd, '--table=jobs')
  await until('the first is active', async () => (await metric(first, 'outbox_active')) === 1)
  await using second = await startRelay(pooler.url, nsqd, '--table=jobs')
  await using app = await connect(pooler.url)
  for (let i = 0; i < 400; i++) {
    await app.query("INSERT INTO jobs (topic, body) VALUES ('t', 'x')")
    await sleep(10)
  }
  await emptied(app, 'jobs')
  assert.equal((await nsqd.topic('t'))?.depth, 400)
  assert.doesNotMatch(second.output, /relaying/)
  assert.match((await command(pooler.url, 'jobs', 'status')).out, /relay +active/)

  await first.end('SIGKILL')
  await until('the second is active', async () => (await metric(second, 'outbox_active')) === 1)
})

test('a frozen relay is replaced, and stands by when it resumes', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 4)
  await using nsqd = await NsqdProcess.start()
  await command(pooler.url, 'frozen', 'create')
  await using first = await startRelay(pooler.url, nsqd, '--table=frozen')
  await until('the first is active', async () => (await metric(first, 'outbox_active')) === 1)
  // Frozen between two transactions, it would have no lock to lose, and might rightly take it back.
  await using app = await connect(postgres!.url)
  await until('it is frozen with the lock', async () => {
    first.signal('SIGSTOP')
    // A commit that it has already sent still takes effect.
    await sleep(500)
    const locks = "SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 'frozen'::regclass"
    if ((await app.query(locks)).rowCount === 1) return true
    first.signal('SIGCONT')
    return false
  })
  await using second = await startRelay(pooler.url, nsqd, '--table=frozen')
  await until('the second is active', async () => (await metric(second, 'outbox_active')) === 1)
  first.signal('SIGCONT')
  await until('the first stands by', async () => (await metric(first, 'outbox_active')) === 0)
  await app.query("INSERT INTO frozen (topic, body) VALUES ('t', 'x')")
  await emptied(app, 'frozen')
  const states = [await metric(first, 'outbox_active'), await metric(second, 'outbox_active')]
  assert.deepEqual([states, (await nsqd.topic('t'))?.depth], [[0, 1], 1])
  await second.end('SIGKILL')
  await until('the first is active again', async () => (await metric(first, 'outbox_active')) === 1)
})

test(
  'the lock of a directly connected relay and that of a pooled one exclude each other',
  { skip },
  async () => {
    await using pooler = await TestPooler.start(postgres!, 4)
    await command(pooler.url, 'upgraded', 'create')
    await using old = await connect(postgres!.url)
    const key = "hashtext('tsq_outbox'), 'upgraded'::regclass::oid::int"
    await old.query(
      `SELECT pg_advisory_lock(${key}); INSERT INTO upgraded (topic, body) VALUES ('t', 'x')`,
    )
    await using one = await localRelay(pooler.url, 'upgraded')
    await sleep(2_500)
    assert.deepEqual([one.relay.isActive, await one.stored()], [false, 0])
    await old.query('SELECT pg_advisory_unlock_all()')
    await emptied(old, 'upgraded')
    // It gets the lock between two transactions of the other.
    await old.query(`SELECT pg_advisory_lock(${key})`)
    await until('it stands by', () => !one.relay.isActive)
  },
)

test(
  'a session-level lock that was left in the pooler is released once rows wait',
  { skip },
  async () => {
    await using pooler = await TestPooler.start(postgres!, 1)
    await command(pooler.url, 'left_over', 'create')
    await pooler.query(`SELECT pg_advisory_lock(hashtext('tsq_outbox'), 'left_over'::regclass::oid::int);
    INSERT INTO left_over (topic, body) VALUES ('t', 'x')`)
    await using one = await localRelay(pooler.url, 'left_over')
    await sleep(5_000)
    assert.equal(one.relay.isActive, false)
    await using app = await connect(pooler.url)
    await emptied(app, 'left_over')
    assert.equal(await one.stored(), 1)
    assert.match(one.log.join('\n'), /released a lock/)
  },
)

test('a publish that waits keeps neither the connection nor the table', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 1)
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  await command(pooler.url, 'stalled', 'create')
  await using relay = await startRelay(pooler.url, nsqd, '--table=stalled')
  await until('it is active', async () => (await metric(relay, 'outbox_active')) === 1)
  nsqd.signal('SIGSTOP')
  await postgres!.query("INSERT INTO stalled (topic, body) VALUES ('t', 'x')")
  await until('the row waits', async () => (await metric(relay, 'outbox_lag_seconds')) > 1)
  await pooler.query('SELECT')
  await postgres!.query('ALTER TABLE stalled ADD tenant text')
  assert.doesNotMatch(relay.output, /cannot publish/)
  nsqd.signal('SIGCONT')
  await using app = await connect(postgres!.url)
  await emptied(app, 'stalled')
  assert.equal((await nsqd.topic('t'))?.depth, 1)
})

test('in session mode, a relay keeps no transaction open', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 2, 'session')
  await command(pooler.url, 'own', 'create')
  await using one = await localRelay(pooler.url, 'own')
  await until('it is active', () => one.relay.isActive)
  assert.ok(one.log.includes('relaying own'), one.log.join('\n'))
})

test('rows are published once after a pooler leaves session mode', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 6, 'session')
  await command(pooler.url, 'reloaded', 'create')
  await using first = await localRelay(pooler.url, 'reloaded')
  await until('the first is active', () => first.relay.isActive)
  await using second = await localRelay(pooler.url, 'reloaded')
  await configure(pooler, 'pool_mode', 'transaction')
  await using app = await connect(postgres!.url)
  const hasNoticed = () =>
    [...first.log, ...second.log].join().includes('no longer in session mode')
  await until('a relay notices', hasNoticed)
  await app.query(`INSERT INTO reloaded (topic, key, body)
    SELECT 't', 'k', 'x' FROM generate_series(1, 300)`)
  await emptied(app, 'reloaded')
  assert.equal((await first.stored()) + (await second.stored()), 300)
})

test('a session that the pooler does not reset is left clean', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 2, 'session')
  await configure(pooler, 'server_reset_query', '')
  await command(pooler.url, 'unreset', 'create')
  {
    await using one = await localRelay(pooler.url, 'unreset')
    await until('it is active', () => one.log.includes('relaying unreset'))
  }
  await using first = await connect(pooler.url)
  await using second = await connect(pooler.url)
  const text = `${LEFT_BEHIND} UNION ALL SELECT mode FROM pg_locks WHERE objid = 'unreset'::regclass`
  for (const app of [first, second]) assert.deepEqual((await app.query(text)).rows, [])
})

test('a pool with one session is enough for a relay', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 1, 'session')
  await command(pooler.url, 'single', 'create')
  await postgres!.query("INSERT INTO single (topic, body) VALUES ('t', 'x')")
  await using one = await localRelay(pooler.url, 'single')
  await until('the row arrives', async () => (await one.stored()) === 1)
})

test('idle poolers behind a load balancer do not pass for session mode', { skip }, async (t) => {
  await using first = await TestPooler.start(postgres!, 1)
  await using second = await TestPooler.start(postgres!, 1)
  await command(first.url, 'balanced', 'create')
  let count = 0
  const balancer = createServer((socket) => {
    const port = Number(new URL([first, second][count++ % 2]!.url).port)
    const upstream = connectTcp(port, '127.0.0.1')
    for (const one of [socket, upstream]) one.on('error', () => {})
    socket.pipe(upstream).pipe(socket)
  })
  await once(balancer.listen(0, '127.0.0.1'), 'listening')
  t.after(() => balancer.close())
  const { port } = balancer.address() as AddressInfo
  await using one = await localRelay(`postgres://tsq@127.0.0.1:${port}/postgres`, 'balanced')
  await until('it is active', () => one.relay.isActive)
  assert.ok(one.log.includes('relaying balanced through a pooler'), one.log.join('\n'))
  for (const pooler of [first, second]) assert.deepEqual(await pooler.query(LEFT_BEHIND), [])
})

test('in statement mode, the commands work, and a relay must be told', { skip }, async () => {
  await using pooler = await TestPooler.start(postgres!, 1, 'statement')
  assert.match((await command(pooler.url, 'plain', 'create')).out, /^created/)
  assert.match((await command(pooler.url, 'plain', 'create')).out, /exists already/)
  await using app = await connect(postgres!.url)
  await app.query(`INSERT INTO plain (topic, body, deliver_at)
    VALUES ('t', 'a', NULL), ('t', 'never', 'infinity')`)
  {
    await using untold = await localRelay(pooler.url, 'plain')
    await until('it says why', () => /add pool_mode=statement/.test(untold.log.join('\n')))
    assert.deepEqual([untold.relay.isActive, await untold.stored()], [false, 0])
    assert.equal(untold.relay.problem, 'PostgreSQL is failing')
  }
  await using one = await localRelay(`${pooler.url}?pool_mode=statement`, 'plain')
  await emptied(app, 'plain')
  await app.query('UPDATE plain_failed SET deliver_at = NULL')
  assert.match((await command(pooler.url, 'plain', 'retry', '--yes')).out, /^1 row moved/)
  await emptied(app, 'plain')
  assert.deepEqual([await one.stored(), one.relay.problem], [2, undefined])
  assert.doesNotMatch(one.log.join('\n'), /statement/)
  assert.deepEqual(await pooler.query(LEFT_BEHIND), [])

  await app.query("SELECT pg_advisory_lock(hashtext('tsq_outbox'), 'plain'::regclass::oid::int)")
  await until('it yields to a relay that has the lock', () => !one.relay.isActive)
})
