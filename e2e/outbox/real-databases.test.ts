// Databases with row-level security, triggers, other encodings and settings.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'

import { until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'

import { connect, emptied, localRelay, outboxCommand } from './setup.ts'

const skip = postgresMissing()
const postgres = skip === false ? await TestPostgres.start() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
await postgres?.query('CREATE USER relay')
const schema = (await outboxCommand('create', '--print')).out
const asRelay = postgres?.url.replace('tsq@', 'relay@') ?? ''

/** An outbox with the documented grants and the rows `a` and `b`. */
async function create(table: string, more: string): Promise<void> {
  await postgres!.query(`${schema.replaceAll('tsq_outbox', table)}
    GRANT SELECT, DELETE ON ${table} TO relay; GRANT SELECT, INSERT ON ${table}_failed TO relay;
    INSERT INTO ${table} (topic, body) VALUES ('t', 'a'), ('t', 'b'); ${more}`)
}

const secured = (table: string, ...policies: string[]): Promise<void> =>
  create(
    table,
    `ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY;
    ${policies.map((policy, i) => `CREATE POLICY p${i} ON ${table} ${policy};`).join('')}`,
  )

test('a relay that could not delete publishes nothing until it can', { skip }, async () => {
  await secured('no_policy')
  await secured('only_select', 'FOR SELECT USING (true)')
  await create('no_grant', 'REVOKE DELETE ON no_grant FROM relay')
  for (const [table, cause] of [
    ['no_policy', 'row-level security has no policy for DELETE'],
    ['only_select', 'row-level security has no policy for DELETE'],
    ['no_grant', 'permission denied to DELETE'],
  ] as const) {
    await using one = await localRelay(asRelay, table)
    await until('the cause', () => one.log.some((line) => line.includes(cause)))
    const { isActive, problem } = one.relay
    assert.deepEqual([isActive, problem, await one.stored()], [false, 'PostgreSQL is failing', 0])
    if (table !== 'no_grant') continue
    await postgres!.query('GRANT DELETE ON no_grant TO relay')
    await until('it is ready', async () => !one.relay.problem && (await one.stored()) === 2)
  }
})

test('the commands work on the visible rows, and warn of the others', { skip }, async () => {
  await secured('own', "USING (body = 'a')")
  await postgres!.query(`GRANT DELETE ON own_failed TO relay;
    INSERT INTO own_failed (id, topic, body, reason) VALUES ('1', 't', 'a', ''), ('2', 't', 'b', '');
    ALTER TABLE own_failed ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON own_failed USING (body = 'a')`)
  for (const [verb, expected] of [
    ['status', { pending: 1, failed: 1, hasHiddenRows: true }],
    ['drop', { count: 1 }],
  ] as const) {
    const flags = [
      `--postgres-url=${asRelay}`,
      '--table=own',
      '--json',
      ...(verb === 'drop' ? ['--yes'] : []),
    ]
    const { code, out, err } = await outboxCommand(verb, ...flags)
    assert.equal(code, 0, err)
    assert.match(err, /row-level security hides rows of own_failed/)
    assert.deepEqual(JSON.parse(out), { ...JSON.parse(out), ...expected })
  }
})

test('hidden rows make a relay unready, and the others are published', { skip }, async () => {
  for (const [table, policy, count, problem] of [
    ['some_rows', "body = 'b'", 1, 'row-level security hides rows'],
    ['tenant', "current_setting('app.id', true) = '1'", 0, 'row-level security hides rows'],
    ['by_role', "current_user = 'relay'", 2, undefined],
  ] as const) {
    await secured(table, `USING (${policy})`)
    await using one = await localRelay(asRelay, table)
    await until(table, async () => one.relay.isActive && (await one.stored()) === count)
    assert.deepEqual([one.relay.problem, Number.isNaN(one.relay.lagSeconds)], [problem, count < 2])
  }
})

test('hidden rows are noticed when an index or a partition answers', { skip }, async () => {
  const partitioned = `ALTER TABLE parts RENAME TO plain; CREATE TABLE parts (LIKE plain INCLUDING DEFAULTS) PARTITION BY LIST (body);
    CREATE TABLE part_a PARTITION OF parts DEFAULT; CREATE TABLE part_b PARTITION OF parts FOR VALUES IN ('b');
    INSERT INTO parts SELECT * FROM plain; GRANT SELECT, DELETE ON parts TO relay`
  for (const [table, layout, policy, problem] of [
    [
      'indexed',
      'CREATE INDEX ON indexed (body, seq)',
      "body = 'b'",
      'row-level security hides rows',
    ],
    [
      'partial',
      "CREATE INDEX ON partial (seq) WHERE body = 'b'",
      "body = 'b'",
      'row-level security hides rows',
    ],
    ['parts', partitioned, "body = 'b'", 'row-level security hides rows'],
    ['harmless', 'CREATE INDEX ON harmless (topic, seq)', "topic = 't'", undefined],
  ] as const) {
    await create(
      table,
      `${layout}; ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON ${table} USING (${policy})`,
    )
    await using one = await localRelay(asRelay, table)
    await until(table, async () => (await one.stored()) === (problem ? 1 : 2))
    assert.equal(one.relay.problem, problem, table)
  }
})

test('an error that a policy raises points to the policies', { skip }, async () => {
  await secured('raising', "USING (key = current_setting('app.tenant'))")
  await assert.rejects(localRelay(asRelay, 'raising'), /"app.tenant"; check the row-level security/)
})

test('a row that is not deleted is not published again', { skip }, async () => {
  await secured('kept', 'FOR SELECT USING (true)', "FOR DELETE USING (body = 'a')")
  await using one = await localRelay(asRelay, 'kept')
  await until('the cause', () => one.log.some((line) => /DELETE skipped 1.*security/.test(line)))
  assert.equal(one.relay.problem, 'PostgreSQL is failing')
  await postgres!.query('ALTER POLICY p1 ON kept USING (true)')
  await until('it is ready', () => one.relay.problem === undefined)
  assert.deepEqual([await one.stored(), await postgres!.query('SELECT FROM kept')], [2, []])
})

test('a row is not lost between the two tables', { skip }, async () => {
  await create(
    'swallowed',
    `CREATE FUNCTION swallow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
    INSERT INTO swallowed_failed (id, topic, body, reason) VALUES ('x', 't', 'x', '');
    UPDATE swallowed SET deliver_at = 'infinity';
    CREATE TRIGGER a BEFORE INSERT ON swallowed FOR EACH ROW EXECUTE FUNCTION swallow();
    CREATE TRIGGER a BEFORE INSERT ON swallowed_failed FOR EACH ROW EXECUTE FUNCTION swallow()`,
  )
  const retry = await outboxCommand(
    'retry',
    `--postgres-url=${postgres!.url}`,
    '--table=swallowed',
    '--yes',
  )
  assert.match(retry.err, /INSERT skipped 1 /)
  await using one = await localRelay(asRelay, 'swallowed')
  await until('the cause', () => one.log.some((line) => line.includes('INSERT skipped 2 ')))
  const left = await postgres!.query('SELECT FROM swallowed UNION ALL SELECT FROM swallowed_failed')
  assert.equal(left.length, 3)
})

test('one relay stays active when a migration replaces the table', { skip }, async () => {
  await create('replaced', '')
  await using first = await localRelay(postgres!.url, 'replaced')
  await until('it has published', async () => (await first.stored()) === 2)
  await using db = await connect(postgres!.url)
  await emptied(db, 'replaced')
  // This session stands for a standby that gets the new table's lock first.
  await db.query(`DROP TABLE replaced; ${schema.replaceAll('tsq_outbox', 'replaced')}
    INSERT INTO replaced (topic, body) VALUES ('t', 'c');
    SELECT pg_advisory_lock(hashtext('tsq_outbox'), 'replaced'::regclass::oid::int)`)
  await until('it stands by', () => !first.relay.isActive)
  assert.equal(await first.stored(), 2)
  await db.query('SELECT pg_advisory_unlock_all()')
  await until('it takes over', async () => (await first.stored()) === 3)
})

test('a relay that waits for PostgreSQL is not ready, and reports no lag', { skip }, async (t) => {
  await create('blocked', '')
  await using one = await localRelay(asRelay, 'blocked')
  await until('it has published', async () => (await one.stored()) === 2)
  await using db = await connect(postgres!.url)
  await db.query('BEGIN; LOCK blocked_failed')
  const waiting = "SELECT FROM pg_locks WHERE relation = 'blocked_failed'::regclass AND NOT granted"
  await until('it waits', async () => (await db.query(waiting)).rowCount === 1)
  const later = performance.now() + 6_000
  const clock = t.mock.method(performance, 'now', () => later)
  const { problem, lagSeconds } = one.relay
  clock.mock.restore()
  await db.query('COMMIT')
  assert.deepEqual([problem, lagSeconds], ['PostgreSQL is not responding', NaN])
})

test('no row stops the others, in any encoding or DateStyle', { skip }, async () => {
  for (const encoding of ['sql_ascii', 'win1252']) {
    await postgres!.query(`CREATE DATABASE ${encoding} ENCODING ${encoding} TEMPLATE template0`)
    await postgres!.query(`ALTER DATABASE ${encoding} SET DateStyle = 'SQL, DMY'`)
    const url = postgres!.url.replace('/postgres?', `/${encoding}?`)
    await using db = await connect(url)
    // An ORM's migration may leave out the constraints.
    await db.query(String.raw`${schema}
      ALTER TABLE tsq_outbox DROP CONSTRAINT headers_are_an_object,
        DROP CONSTRAINT key_id_and_delay_are_columns_not_headers, DROP CONSTRAINT either_body_or_body_bytes_is_set;
      INSERT INTO tsq_outbox (topic, id, body, headers) VALUES ('t', '0', NULL, NULL), ('t', '1', 'a', NULL),
        ('t', '2', E'\x81', NULL), ('t', E'\x81', 'x', NULL), ('t', '4', 'x', '[1]'),
        ('t', '5', 'x', '{"\u0000": 1}'), ('t', '6', 'x', '{"\u4e2d": 1}'), ('t', '"7\', 'b', NULL)`)
    await using one = await localRelay(url, 'tsq_outbox')
    const isSettled = () => one.relay.failedRows === 6 || one.relay.problem?.includes('failing')
    await until('the rows are set aside', () => isSettled() === true)
    assert.deepEqual([one.relay.problem, await one.stored()], [undefined, 2], one.log.join('\n'))
    const status = await outboxCommand('status', `--postgres-url=${url}`, '--json')
    const { failedRows } = JSON.parse(status.out)
    assert.equal(failedRows.length, 6)
    assert.ok(Math.abs(Date.parse(failedRows[0].failedAt) - Date.now()) < 600_000)
  }
})

test('no relay is active or ready on a read-only server, but status works', { skip }, async () => {
  await create('frozen', '')
  const url = `${asRelay}&options=-c%20default_transaction_read_only%3Don`
  await using one = await localRelay(url, 'frozen')
  await until('the cause', () => one.log.some((line) => line.includes('read-only')))
  assert.deepEqual([one.relay.isActive, one.relay.problem], [false, 'PostgreSQL is failing'])
  const status = await outboxCommand('status', `--postgres-url=${url}`, '--table=frozen')
  assert.match(status.out, /waiting +2 rows/)
})
