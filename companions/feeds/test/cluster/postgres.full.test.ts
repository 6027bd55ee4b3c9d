import assert from 'node:assert/strict'
import { after, test } from 'node:test'

import { silentLogger } from '@tsq/daemon'
import { until } from '@tsq/testing'
import {
  poolerMissing,
  postgresMissing,
  switchOver,
  TestPooler,
  TestPostgres,
  urlOfAll,
} from '@tsq/testing/postgres'
import { connect } from 'getstream'
import { Client } from 'pg'

import { ChangeLog, logKey } from '../../src/cluster/change-log.ts'
import { Feeds } from '../../src/feeds.ts'
import { PostgresStore } from '../../src/store/postgres.ts'
import { ACTIVITY, Api, type Json } from '../support/api.ts'
import { TestService } from '../support/service.ts'

const skip = postgresMissing()
const postgres = skip === false ? await TestPostgres.listen() : undefined
after(() => postgres?.[Symbol.asyncDispose]())

async function createDatabase(name: string, options = ''): Promise<string> {
  await postgres!.query(`CREATE DATABASE ${name} ${options}`)
  return postgres!.url.replace('/postgres?', `/${name}?`)
}

async function withClient(url: string, use: (client: Client) => Promise<unknown>): Promise<void> {
  const client = new Client({ connectionString: url })
  await client.connect()
  try {
    await use(client)
  } finally {
    await client.end()
  }
}

test('a database that is not UTF-8 is refused', { skip }, async () => {
  const latin = await createDatabase('latin', "ENCODING 'LATIN1' TEMPLATE template0")
  await assert.rejects(PostgresStore.open(latin), /has the encoding LATIN1/)
})

test(
  'a swap changes everything or nothing, and presence ends with the connection',
  { skip },
  async () => {
    const url = await createDatabase('swaps')
    const [first, second] = await Promise.all([PostgresStore.open(url), PostgresStore.open(url)])
    await using store = first
    await store.write([
      ['head', '0'],
      ['a', 'old'],
      ['b', 'old'],
    ])
    const swap = { key: 'head', expected: '0', wakes: true }
    const won = await Promise.all([
      first.swap({
        ...swap,
        next: '1',
        changes: [
          ['a', undefined],
          ['c', '1'],
        ],
      }),
      second.swap({
        ...swap,
        next: '2',
        changes: [
          ['b', undefined],
          ['d', '2'],
        ],
      }),
    ])
    assert.notEqual(won[0], won[1])
    assert.deepEqual(
      await store.get(['head', 'a', 'b', 'c', 'd']),
      won[0] ? ['1', undefined, 'old', '1', undefined] : ['2', 'old', undefined, undefined, '2'],
    )
    assert.equal(await store.isPresent(second.processId), true)
    await second.close()
    await until('it is absent', async () => !(await store.isPresent(second.processId)))
  },
)

test('row-level security is refused where it skips a row', { skip }, async () => {
  const url = await createDatabase('secured')
  await (await PostgresStore.open(url)).close()
  const run = (text: string) => withClient(url, (owner) => owner.query(text))
  const open = () => PostgresStore.open(url.replace('tsq@', 'secured@'))
  await run(`CREATE ROLE secured LOGIN; GRANT ALL ON tsq_feeds TO secured;
    ALTER TABLE tsq_feeds ENABLE ROW LEVEL SECURITY`)
  for (const command of ['SELECT', 'UPDATE', 'DELETE']) {
    await assert.rejects(open(), new RegExp(`row-level security restricts ${command}`))
    await run(`CREATE POLICY may_${command} ON tsq_feeds FOR ${command} USING (true)`)
  }
  await using store = await open()
  await run('CREATE POLICY may_insert ON tsq_feeds FOR INSERT WITH CHECK (true)')
  const swap = (expected: string, next: string, key: string) =>
    store.swap({ key: 'head', expected, next, changes: [[key, undefined]], wakes: false })
  const all = { after: '', before: '~', limit: 9 }
  await store.write(['a', 'b', 'c', 'head'].map((key) => [key, key]))
  const restrict = async (command: string, condition: string): Promise<void> => {
    await run(`ALTER POLICY may_${command} ON tsq_feeds USING (${condition})`)
    await store.isPresent(store.processId)
  }

  for (const command of ['SELECT', 'UPDATE', 'DELETE']) await restrict(command, "value <> 'x'")
  assert.deepEqual([await swap('head', '1', 'c'), await swap('head', '2', 'a')], [true, false])
  assert.deepEqual(await store.get(['a', 'c']), ['a', undefined])
  assert.equal((await store.range(all)).length, 3)

  await restrict('DELETE', "value <> 'a'")
  await assert.rejects(swap('1', '2', 'a'), /restricts DELETE/)
  await assert.rejects(store.write([['a', undefined]]), /restricts DELETE/)
  await restrict('UPDATE', "value <> '1'")
  await assert.rejects(swap('1', '2', 'b'), /restricts UPDATE/)
  await restrict('SELECT', "value <> 'a'")
  await assert.rejects(store.get(['a']), /restricts SELECT/)
  await assert.rejects(store.range(all), /restricts SELECT/)
  assert.deepEqual(await store.get(['b', 'head']), ['b', '1'])
})

test('a policy that an index answers gets a warning', { skip }, async (t) => {
  const url = await createDatabase('indexed')
  await (await PostgresStore.open(url)).close()
  const run = (text: string) => withClient(url, (owner) => owner.query(text))
  await run(`CREATE ROLE tenant LOGIN; GRANT ALL ON tsq_feeds TO tenant;
    ALTER TABLE tsq_feeds ENABLE ROW LEVEL SECURITY, ADD owner name DEFAULT current_user;
    CREATE POLICY own ON tsq_feeds USING (owner = current_user)`)
  const logger = silentLogger()
  const { mock } = t.mock.method(logger, 'warn')
  const warnings = () =>
    mock.calls.map((call) => /has a condition|an index/.exec(call.arguments[0])?.[0])
  await using store = await PostgresStore.open(url.replace('tsq@', 'tenant@'), logger)
  assert.deepEqual(warnings(), ['has a condition'])
  await run('CREATE INDEX ON tsq_feeds (owner, key)')
  await store.isPresent(store.processId)
  await store.isPresent(store.processId)
  assert.deepEqual(warnings(), ['has a condition', 'an index'])
})

test(
  'presence and notifications work through a pooler in session mode, and the store in any mode',
  { skip: poolerMissing() },
  async () => {
    for (const mode of ['session', 'transaction', 'statement'] as const) {
      await using pooler = await TestPooler.start(postgres!, 10, mode)
      await using store = await PostgresStore.open(pooler.url)
      await using other = await PostgresStore.open(pooler.url)
      let isWoken = false
      store.onWake(() => (isWoken = true))
      await other.putIfAbsent(mode, '0')
      assert.ok(await other.swap({ key: mode, expected: '0', next: '1', changes: [], wakes: true }))
      assert.deepEqual(await store.get([mode]), ['1'])
      assert.equal(store.canWake, mode === 'session')
      assert.equal(await store.isPresent(other.processId), mode === 'session' ? true : undefined)
      if (mode !== 'session') continue
      await until('it is woken', () => isWoken)
      await other.close()
      await until('it is absent', async () => (await store.isPresent(other.processId)) === false)
    }
  },
)

test("another client's search_path makes no second table", { skip: poolerMissing() }, async () => {
  await using pooler = await TestPooler.start(postgres!, 1)
  await (await PostgresStore.open(pooler.url)).close()
  await pooler.query('CREATE SCHEMA customer; SET search_path = customer')
  await assert.rejects(PostgresStore.open(pooler.url), /search_path that hides the table/)
  assert.deepEqual(await postgres!.query("SELECT FROM pg_tables WHERE schemaname = 'customer'"), [])
})

test('after a switchover, no process misses a write to the new primary', { skip }, async () => {
  await using first = await TestPostgres.listen()
  await using second = await first.standby()
  await using writer = await PostgresStore.open(urlOfAll(first, second))
  await using reader = await PostgresStore.open(urlOfAll(first, second))
  const log = new ChangeLog(reader, 0, { entry: () => {}, lost: () => assert.fail() })
  const append = (at: number) => writer.write([[logKey(at), '{"clock":"","changes":[]}']])
  await append(1)
  await log.catchUp()

  // Without a primary, reads go on.
  await first.configure('default_transaction_read_only', 'on')
  await assert.rejects(writer.isPresent(1), /read-only/)
  await log.catchUp()
  assert.equal(log.position, 1)

  await switchOver(first, second)
  await writer.isPresent(1)
  await append(2)
  await log.catchUp()
  assert.equal(log.position, 2)
})

test('plans from when the table was small do not scan it', { skip }, async () => {
  const url = await createDatabase('growing')
  const store = await PostgresStore.open(url)
  await store.write([['head', '0']])
  await withClient(url, (owner) => owner.query('VACUUM ANALYZE tsq_feeds'))
  for (let round = 0; round < 20; round++) {
    const keys = Array.from({ length: round < 10 ? 1 : 500 }, (_, i) => `key ${round} ${i}`)
    const changes = keys.map((key, i) => [key, i % 9 === 8 ? undefined : 'x'] as const)
    await store.get(keys)
    await store.range({ after: 'key ', before: 'key~', limit: 1, isBackward: round % 2 === 0 })
    const [expected, next] = [String(round), String(round + 1)]
    assert.ok(await store.swap({ key: 'head', expected, next, changes, wakes: false }))
  }
  await store.close()
  await withClient(url, async (owner) => {
    // A session publishes its statistics when it ends.
    const others = "SELECT FROM pg_stat_activity WHERE application_name = 'tsq feeds'"
    await until('the sessions end', async () => (await owner.query(others)).rowCount === 0)
    const text = 'SELECT (seq_tup_read + idx_tup_fetch)::int AS read FROM pg_stat_user_tables'
    const [{ read }] = (await owner.query(text)).rows
    assert.ok(read < 200, `${read} rows were read`)
  })
})

test(
  'two processes serve one database, with a role that cannot create tables',
  { skip },
  async () => {
    const url = await createDatabase('shared')
    await (await PostgresStore.open(url)).close()
    await withClient(url, (owner) =>
      owner.query(`CREATE ROLE limited LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC;
      GRANT SELECT, INSERT, UPDATE, DELETE ON tsq_feeds TO limited`),
    )
    const options = {
      postgresUrl: url.replace('tsq@', 'limited@'),
      realtimeAddress: '127.0.0.1:0',
      groups: [{ name: 'timeline', ranking: { liked: { score: 'reaction_counts.like' } } }],
    }
    await using service = await TestService.start(options)
    await using other = await Feeds.start({
      ...options,
      httpAddress: '127.0.0.1:0',
      nsqdTcpAddresses: [service.nsqd.tcpAddress],
    })
    const apis = [new Api(service.url), new Api(`http://${other.httpAddress}/api/`)] as const
    await until('both are ready', async () =>
      (await Promise.all(apis.map((api) => api.fetch('GET /ready')))).every(({ ok }) => ok),
    )
    const client = connect('key', 'secret', 'app', {
      urlOverride: { api: service.url },
      fayeUrl: `http://${other.realtimeAddress}/faye`,
    })
    const received: string[] = []
    await client
      .feed('timeline', 'bob')
      .subscribe((message) => void received.push(...message.new.map(({ id }) => String(id))))

    await apis[0].ok('POST feed/timeline/bob/follows/', { target: 'user:ann' })
    const { id } = await apis[1].ok('POST feed/user/ann/', ACTIVITY)
    for (let likes = 1; likes <= 10; likes++) {
      await apis[likes % 2]!.ok('POST reaction/', { kind: 'like', activity_id: id, user_id: 'bob' })
      for (const api of apis) {
        const { results } = await api.ok(
          'GET enrich/feed/timeline/bob/?ranking=liked&withReactionCounts=true',
        )
        assert.deepEqual(
          results.map((one: Json) => [one.score, one.reaction_counts.like]),
          [[likes, likes]],
        )
      }
    }
    await until('the subscriber of the other process has the activity', () => received.length > 0)
    assert.deepEqual(received, [id])
    await (client.getFayeClient() as unknown as { disconnect(): Promise<void> }).disconnect()

    await service.stopFeeds()
    await until(
      'the other process writes',
      async () => ((await (await apis[1].fetch('GET /ready')).json()) as Json).writer,
    )
    await apis[1].ok('POST feed/user/ann/', ACTIVITY)
    assert.equal((await apis[1].read('timeline/bob/')).length, 2)

    await service.stopNsqd()
    await until(
      'no process writes',
      async () => !((await (await apis[1].fetch('GET /ready')).json()) as Json).writer,
      { timeoutMs: 60_000 },
    )
    assert.equal((await apis[1].fetch('GET /ready?for=reads')).status, 200)
    assert.equal((await apis[1].read('timeline/bob/')).length, 2)
    await withClient(url, (owner) => owner.query('REVOKE SELECT ON tsq_feeds FROM limited'))
    assert.equal((await apis[1].fetch('GET /ready?for=reads')).status, 503)
  },
)
