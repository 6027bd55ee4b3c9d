import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type Nsqd, restoreBackup } from '../../../src/index.ts'
import { backupOf, sourceOf } from '../../offline/backup/support.ts'
import { allowAll, FakeAuthServer } from '../../support/fake-auth-server.ts'
import { get } from '../../support/http.ts'
import { runNsqd, temporaryFolder } from '../../support/nsqd.ts'

const YEARLY = { cron: '@yearly', body: 'tick' }
const TABLE = { name: 'job', topic: 't', ...YEARLY }

async function request(nsqd: Nsqd, line: string, body?: unknown) {
  const [method = '', target = ''] = line.split(' ')
  const response = await fetch(`http://${nsqd.httpAddress}${target}`, {
    method,
    headers: { authorization: 'Bearer secret' },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  })
  return { status: response.status, ...JSON.parse((await response.text()) || '{}') }
}

test('a schedule is set, run, measured, backed up and deleted', async (t) => {
  const nsqd = await runNsqd(t)
  const set = await request(nsqd, 'PUT /schedule?name=Job&topic=t', YEARLY)
  assert.deepEqual([set.changed, set.owner, set.next.length], [true, nsqd.httpAddress, 5])
  assert.equal((await request(nsqd, 'POST /schedule/run?name=Job')).runs, 1)
  assert.equal(nsqd.broker.find('t')!.stats().depth, 1)
  assert.match(
    await get(nsqd, '/metrics'),
    /^nsqd_schedule_runs_total\{schedule="Job",topic="t"\} 1$/m,
  )

  const dataPath = await temporaryFolder(t)
  const report = await restoreBackup(
    sourceOf((await backupOf(nsqd.options.dataPath)).bytes),
    dataPath,
  )
  assert.deepEqual([report.topics, report.problems], [1, []])
  assert.equal((await request(await runNsqd(t, { dataPath }), 'GET /schedule?name=Job')).runs, 1)

  assert.deepEqual(await request(nsqd, 'POST /schedule/delete?name=Job'), { status: 200 })
  assert.deepEqual(await request(nsqd, 'GET /schedules'), {
    status: 200,
    cluster: false,
    schedules: [],
  })
})

test('a bad request names its cause and changes nothing', async (t) => {
  const nsqd = await runNsqd(t)
  const cases: [string, unknown, string][] = [
    ['PUT /schedule?topic=t', YEARLY, 'MISSING_ARG_NAME'],
    ['PUT /schedule?name=job', YEARLY, 'MISSING_ARG_TOPIC'],
    ['PUT /schedule?name=a/b&topic=t', YEARLY, 'INVALID_SCHEDULE'],
    ['PUT /schedule?name=job&topic=t', 'text', 'INVALID_SCHEDULE'],
    ['PUT /schedule?name=job&topic=t', { ...YEARLY, body: { id: 1 } }, 'INVALID_SCHEDULE'],
    ['PUT /schedule?name=job&topic=t', { ...YEARLY, topic: 'other' }, 'INVALID_SCHEDULE'],
    ['PUT /schedule?name=job&topic=t&zone=Asia/Tokyo', YEARLY, 'UNSUPPORTED_ARG'],
    ['POST /schedule/delete?name=job&dry_run=true', undefined, 'UNSUPPORTED_ARG'],
    ['POST /schedule/pause?name=job', undefined, 'SCHEDULE_NOT_FOUND'],
  ]
  for (const [line, body, code] of cases)
    assert.equal((await request(nsqd, line, body)).message, code, line)
  assert.deepEqual((await request(nsqd, 'GET /schedules')).schedules, [])
})

test("with --http-auth a schedule needs the permission to publish to the schedule's topic", async (t) => {
  await using server = await FakeAuthServer.start()
  const authorizations = [{ topic: 'mine.*', channels: ['.*'], permissions: ['publish'] }]
  server.onQuery = (response) => response.end(allowAll({ authorizations }))
  const nsqd = await runNsqd(t, {
    authHttpAddresses: [server.address],
    httpAuth: true,
    schedules: [TABLE],
  })
  await (await nsqd.schedules.open()).set({ name: 'theirs' }, { topic: 't', ...YEARLY })
  const statuses = {
    'POST /schedule/run?name=theirs': 400,
    'POST /schedule/run?name=theirs&topic=t': 403,
    'POST /schedule/run?name=theirs&topic=mine': 404,
    'GET /schedule?name=theirs&topic=mine': 404,
    'PUT /schedule?name=theirs&topic=mine': 409,
    'PUT /schedule?name=new&topic=mine': 200,
    'PUT /schedule?name=new&topic=mine2': 200,
    'GET /schedule?name=new&topic=mine2': 200,
  }
  for (const [line, status] of Object.entries(statuses)) {
    assert.equal(
      (await request(nsqd, line, line.startsWith('PUT') ? YEARLY : undefined)).status,
      status,
      line,
    )
  }
  for (const line of ['GET /schedules', 'GET /config/schedules']) {
    const text = JSON.stringify(await request(nsqd, line))
    assert.match(text, /@yearly/)
    assert.doesNotMatch(text, /tick/)
  }
})

test('a node with discovery and without replication requires `node` in a configured schedule', async (t) => {
  const start = (table: object) =>
    runNsqd(t, { gossipAddress: '127.0.0.1:0', schedules: [{ ...TABLE, ...table }] })
  await assert.rejects(start({}), /schedules "job": .*every nsqd .* would publish/)
  await assert.rejects(start({ node: '*', cron: 'daily' }), /schedules "job": invalid cron "daily"/)
  for (const [node, count] of [
    ['127.0.0.1', 1],
    ['*', 1],
    ['elsewhere', 0],
  ] as const) {
    assert.equal(
      (await request(await start({ node }), 'GET /schedules')).schedules.length,
      count,
      node,
    )
  }
})
