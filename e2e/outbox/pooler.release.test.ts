import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { NsqdProcess, until } from '@tsq/testing'
import { poolerMissing, TestPooler, TestPostgres } from '@tsq/testing/postgres'

import { connect, emptied, localRelay, metric, outboxCommand, startRelay } from './setup.ts'

const skip = poolerMissing()
const postgres = skip === false ? await TestPostgres.listen() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
const command = (url: string, table: string, ...words: string[]) =>
  outboxCommand(...words, `--postgres-url=${url}`, `--table=${table}`)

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
    for (const verb of ['status', 'retry', 'drop'])
      assert.equal((await command(pooler.url, 'shared', verb)).code, 0)
    assert.deepEqual(await state(), before)
  },
)

test('one relay stays active, and is replaced when it dies or freezes', { skip }, async () => {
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

  first.signal('SIGSTOP')
  await until('the second is active', async () => (await metric(second, 'outbox_active')) === 1)
  first.signal('SIGCONT')
  await until('the first stands by', async () => (await metric(first, 'outbox_active')) === 0)
  await second.end('SIGKILL')
  await until('the first is active', async () => (await metric(first, 'outbox_active')) === 1)
})

test(
  'the lock of a 0.2.0 relay and that of a pooled one exclude each other',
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
  'the lock that a 0.2.0 relay left in the pooler is released once rows wait',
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
