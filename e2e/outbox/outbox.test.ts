import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { after, test } from 'node:test'

import { hashPassword } from '@tsq/daemon'
import { isFallbackId } from '@tsq/protocol'
import { NsqdProcess, startDaemon, TempFolder, until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { Outbox, startOutboxRelay } from 'tsq'

import {
  connect,
  emptied,
  metric,
  outboxCommand,
  readAll,
  startRelay,
  startRelayWith,
} from './setup.ts'

const skip = postgresMissing()
const postgres = skip === false ? await TestPostgres.start() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
const url = postgres?.url ?? ''
const command = (verb: string, table: string, ...args: string[]) =>
  outboxCommand(verb, `--postgres-url=${url}`, `--table=${table}`, ...args)
const statusOf = async (table: string) => JSON.parse((await command('status', table, '--json')).out)

test('a missing or foreign table is an error that names the remedy', { skip }, async () => {
  const relay = await command('relay', 'absent', '--nsqd-tcp-address=127.0.0.1:1')
  assert.equal(relay.code, 1)
  assert.match(relay.err, /run "tsq outbox create" first/)
  await using db = await connect(url)
  await db.query('CREATE TABLE mine (a int)')
  assert.match((await command('create', 'mine')).err, /choose another --table/)
  await assert.rejects(db.query('SELECT FROM mine_failed'), /does not exist/)
})

test('the default id of a row ranks below the id in its body', { skip }, async () => {
  await command('create', 'fallback')
  await using db = await connect(url)
  await db.query('BEGIN')
  await db.query("INSERT INTO fallback (topic, body) VALUES ('t', 'a'), ('t', 'b')")
  await new Outbox({ table: 'fallback' }).publish(db, 't', 'c')
  await db.query('COMMIT')
  const { rows } = await db.query('SELECT DISTINCT id::uuid::text FROM fallback')
  assert.equal(rows.length, 3)
  for (const { id } of rows) assert.ok(isFallbackId(Buffer.from(id), 0, id.length), id)
})

test('the relay reads the same variables as the other verbs', { skip }, async (t) => {
  const env = { TSQ_CLI_POSTGRES_URL: url, TSQ_CLI_TABLE: 'shared' }
  Object.assign(process.env, env)
  t.after(() => Object.keys(env).forEach((name) => delete process.env[name]))
  for (const words of [['status'], ['relay', '--nsqd-tcp-address=127.0.0.1:1']])
    assert.match((await outboxCommand(...words)).err, /relation "shared(_failed)?" does not exist/)
})

test(
  'every column arrives, and rejected rows are set aside, retried and dropped',
  { skip },
  async () => {
    assert.match((await command('create', 'public.order')).out, /^created/)
    await using db = await connect(url)
    await using nsqd = await NsqdProcess.start({ flags: ['--max-msg-size=1000'] })
    await nsqd.configureTopic('t', { order_by: 'off' })
    await nsqd.createTopic('t', 'c')
    const outbox = new Outbox({ table: 'order' })
    const insert = (columns: string, values: string) =>
      db.query(`INSERT INTO "order" (topic, ${columns}) VALUES ('t', ${values})`)
    await assert.rejects(insert('body', "''"), /body_is_not_empty/)
    await outbox.publish(
      db,
      't',
      { text: 'a\\"é' },
      { key: 'k', id: 'first', headers: { a: [1] }, ttlMs: 1e6 },
    )
    await outbox.publish(db, 't', 'x'.repeat(1_500), { key: 'k', id: 'big-for-nsqd' })
    await outbox.publish(db, 't', 'x'.repeat(3_000), { key: 'k', id: 'big-for-relay' })
    await outbox.publish(db, 't', Uint8Array.of(0, 255), { key: 'k' })
    await outbox.publish(db, 't', 'later', { delayMs: 3_600_000 })
    await insert('id, body, headers', `'bad-header', 'x', '{"a b": 1}'`)
    await insert('id, body, deliver_at', `'never', 'x', 'infinity'`)
    await insert('key, body, deliver_at', `'k', jsonb_build_object('n', 1), '-infinity'`)

    await using relay = await startRelay(url, nsqd, '--table=order', '--max-msg-size=2000')
    await emptied(db, '"order"')
    assert.doesNotMatch(relay.output, /does not deduplicate|no single leader/)
    assert.equal((await nsqd.topic('t'))?.durability, 'synced')
    const status = await statusOf('order')
    assert.deepEqual([status.pending, status.failed, status.hasRelay], [0, 4, true])
    const reasons = Object.fromEntries(
      status.failedRows.map((row: { id: string; reason: string }) => [row.id, row.reason]),
    )
    assert.match(reasons['big-for-nsqd'], /E_BAD_MESSAGE.*too big/)
    assert.match(reasons['big-for-relay'], /3000 > 2000/)
    assert.match(reasons['bad-header'], /header names/)
    assert.match(reasons['never'], /Infinity/)

    await db.query("UPDATE order_failed SET body = 'fixed' WHERE id = 'big-for-relay'")
    assert.match(
      (await command('drop', 'order', 'never', 'typo')).err,
      /"typo"; nothing was changed/,
    )
    assert.equal((await command('drop', 'order', '--topic=')).code, 2)
    for (const verb of ['retry', 'drop'])
      assert.match((await command(verb, 'order')).err, /all failed rows .* add --yes/)
    assert.match((await command('retry', 'order', 'big-for-relay')).out, /^1 row moved/)
    assert.match((await command('drop', 'order', '--topic=t')).out, /^3 rows dropped/)
    await emptied(db, '"order"')

    assert.equal((await nsqd.channel('t', 'c'))?.deferred_count, 1)
    const reading = readAll(nsqd, 't', 'c')
    await until('four are finished', async () => {
      const { depth, in_flight_count } = (await nsqd.channel('t', 'c'))!
      return depth + in_flight_count === 0
    })
    await nsqd.postOk('/channel/empty?topic=t&channel=c')
    const messages = await reading
    assert.deepEqual(
      messages.map(({ body }) => Buffer.from(body)),
      ['{"text":"a\\\\\\"é"}', [0, 255], '{"n": 1}', 'fixed'].map((body) =>
        Buffer.from(body as string),
      ),
    )
    const [first] = messages
    assert.deepEqual([first!.key, first!.publishId, first!.headers['a']], ['k', 'first', [1]])
  },
)

test(
  'the relay survives nsqd and its session, and reports the lag meanwhile',
  { skip },
  async () => {
    await using db = await connect(url)
    await db.query((await outboxCommand('create', '--print')).out)
    await using nsqd = await NsqdProcess.start({ keepsPorts: true })
    await using relay = await startRelay(url, nsqd)
    const isReady = async () => (await relay.request('GET', '/ready')).status === 200
    await until('ready', isReady)
    await nsqd.end('SIGKILL')
    await new Outbox().publish(db, 't', 'one')
    await until('not ready', async () => !(await isReady()))
    await until('a lag', async () => (await metric(relay, 'outbox_lag_seconds')) > 1)
    await db.query(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'tsq outbox'",
    )
    await nsqd.restart()
    await emptied(db)
    await until('ready again', isReady)
    assert.equal((await nsqd.topic('t'))?.depth, 1)
    assert.equal((await relay.stop()).code, 0)
  },
)

test('a row that is deferred beyond the limit waits until it is within it', { skip }, async () => {
  await using db = await connect(url)
  await db.query((await outboxCommand('create', '--print', '--table=far')).out)
  await using nsqd = await NsqdProcess.start({ flags: ['--max-defer-timeout=1h'] })
  await nsqd.configureTopic('t', { order_by: 'off' })
  await nsqd.createTopic('t', 'c')
  // More than a batch, so they must not be selected again.
  await db.query(`INSERT INTO far (topic, key, body, deliver_at, created_at)
    SELECT 't', n % 2, 'far', now() + interval '30 days', now() - interval '1 day' FROM generate_series(1, 1100) AS n;
    INSERT INTO far (topic, key, body) VALUES ('t', '1', 'now');
    INSERT INTO far (topic, body, deliver_at) VALUES ('t', 'never', 'infinity')`)
  await using relay = await startRelay(url, nsqd, '--table=far')
  const count = async () => (await db.query('SELECT FROM far')).rowCount
  await until('the later rows have passed', async () => (await count()) === 1_100)
  const { pending, failed, lagSeconds } = await statusOf('far')
  assert.deepEqual([pending, failed, lagSeconds], [1_100, 1, 0])
  assert.match(relay.output, /due in more than 1h.*--max-defer-timeout/)

  await db.query("UPDATE far SET deliver_at = now() + interval '1 hour 0.3 seconds'")
  await emptied(db, 'far')
  const { depth, deferred_count } = (await nsqd.channel('t', 'c'))!
  assert.deepEqual([depth, deferred_count, (await statusOf('far')).failed], [1, 1_100, 1])
})

test('a topic that nsqd refuses waits, and holds up no other', { skip }, async () => {
  await using db = await connect(url)
  await db.query((await outboxCommand('create', '--print', '--table=refused')).out)
  using folder = new TempFolder('outbox')
  const hash = await hashPassword('password')
  const allow = (topic: string) =>
    writeFileSync(
      folder.at('users.toml'),
      `[[users]]\nname = "relay"\npassword_hash = "${hash}"\nauthorizations = [{ topic = "${topic}", permissions = ["publish"] }]`,
    )
  allow('open')
  writeFileSync(folder.at('secret'), 'relay:password')
  await using nsqd = await NsqdProcess.start({
    // The test reads the depths without a login.
    flags: [`--auth-users-file=${folder.at('users.toml')}`, '--http-auth=false'],
  })
  // More than a batch, ahead of the other topic.
  await db.query(
    "INSERT INTO refused (topic, body) SELECT 'closed', n FROM generate_series(1, 1500) AS n",
  )
  await db.query("INSERT INTO refused (topic, body) VALUES ('open', 'x')")
  await using relay = await startRelay(
    url,
    nsqd,
    '--table=refused',
    `--nsqd-secret-file=${folder.at('secret')}`,
  )
  await until('the other topic passes', async () => (await nsqd.topic('open'))?.depth === 1)
  assert.match(relay.output, /cannot publish to closed: E_UNAUTHORIZED/)
  assert.equal((await relay.request('GET', '/ready')).status, 503)
  allow('.*')
  await emptied(db, 'refused')
  assert.equal((await nsqd.topic('closed'))?.depth, 1_500)
  assert.equal((await relay.request('GET', '/ready')).status, 200)
})

test(
  'a relay reads the settings of a topic with the secret in --producer-opt',
  { skip },
  async () => {
    await using db = await connect(url)
    await db.query((await outboxCommand('create', '--print', '--table=by_option')).out)
    using folder = new TempFolder('outbox')
    writeFileSync(
      folder.at('users.toml'),
      `[[users]]\nname = "relay"\npassword_hash = "${await hashPassword('password')}"\nauthorizations = [{ topic = ".*", permissions = ["publish"] }]`,
    )
    writeFileSync(folder.at('nsqd.toml'), '[[topics]]\nmatch = "*"\ndedupe_by = "off"')
    await using nsqd = await NsqdProcess.start({
      flags: [`--auth-users-file=${folder.at('users.toml')}`, `--config=${folder.at('nsqd.toml')}`],
    })
    await db.query("INSERT INTO by_option (topic, body) VALUES ('t', 'x')")
    await using relay = await startRelay(
      url,
      nsqd,
      '--table=by_option',
      '--producer-opt=auth_secret,relay:password',
    )
    await until('the relay has checked the topic', () => relay.output.includes('deduplicate'))
    assert.match(relay.output, /the topic does not deduplicate/)
  },
)

test('a relay without an nsqd finds one that registers with nsqlookupd', { skip }, async () => {
  await using db = await connect(url)
  const tables = ['by_command', 'in_process']
  for (const table of tables) {
    await db.query((await outboxCommand('create', '--print', `--table=${table}`)).out)
    await db.query(`INSERT INTO ${table} (topic, body) VALUES ('${table}', 'x')`)
  }
  await using lookupd = await startDaemon('nsqlookupd')
  const address = lookupd.httpAddress
  await using relay = await startRelayWith(
    url,
    '--table=by_command',
    `--lookupd-http-address=${address}`,
  )
  await using local = await startOutboxRelay({
    postgresUrl: url,
    table: 'in_process',
    lookupd: address,
    logger: { debug() {}, info() {}, warn() {}, error() {} },
  })
  assert.equal((await relay.request('GET', '/ready')).status, 503)
  assert.equal(local.problem, 'no nsqd is connected')

  await using nsqd = await NsqdProcess.start({
    flags: [`--lookupd-tcp-address=${lookupd.tcpAddress}`, '--broadcast-address=127.0.0.1'],
  })
  // A pool's default interval is a minute.
  const patience = { timeoutMs: 25_000, everyMs: 100 }
  for (const topic of tables) {
    await until(`the row of ${topic}`, async () => (await nsqd.topic(topic))?.depth === 1, patience)
  }
})

const createTable = (table: string) =>
  outboxCommand('create', `--postgres-url=${url}`, `--table=${table}`)

test('create makes a missing schema, and warns of a table without one', { skip }, async () => {
  const [own, shared] = await Promise.all([createTable('own.outbox'), createTable('shared')])
  assert.equal(own.out, 'created own.outbox and own.outbox_failed\n')
  assert.doesNotMatch(own.err, /drizzle-kit/)
  assert.match(shared.err, /drizzle-kit/)
})
