// Failures of PostgreSQL itself, and of a pooler in front of it.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { NsqdProcess, Random, SEED, until } from '@tsq/testing'
import { poolerMissing, TestPostgres, urlOfAll } from '@tsq/testing/postgres'

import { DISRUPTIONS, Servers } from '../../postgres/servers.ts'
import { Load } from './load.ts'
import { feedsProcess, request } from './member.ts'

const skip = poolerMissing()

/** Two processes under load. */
async function start(t: TestContext, url: string, nsqd: NsqdProcess) {
  const processes = [feedsProcess(url, nsqd.tcpAddress), feedsProcess(url, nsqd.tcpAddress)]
  const load = new Load(
    processes.map((one) => ({ isInService: true, request: request.bind(undefined, one) })),
    new Random(SEED),
  )
  t.after(() => Promise.all(processes.map((one) => one.end('SIGKILL'))))
  await Promise.all(processes.map((one) => one.listening()))
  await load.start()
  const progresses = async (): Promise<void> => {
    const goal = load.count + 150
    await until('posts are acknowledged', () => load.count > goal, { timeoutMs: 90_000 })
  }
  await progresses()
  return { processes, load, progresses, log: () => processes.map((one) => one.output).join() }
}

for (const [name, { isPooled, disrupt }] of Object.entries(DISRUPTIONS)) {
  test(`every acknowledged activity arrives once: ${name}`, { skip }, async (t) => {
    await using servers = await Servers.start(isPooled)
    await using nsqd = await NsqdProcess.start()
    const { processes, load, progresses } = await start(t, servers.url, nsqd)
    await disrupt(servers)
    await progresses()
    await load.stop()
    await load.verify()
    for (const one of processes)
      assert.match(await one.get('/metrics'), /^feeds_lost_writes_total 0$/m)
    t.diagnostic(`${load.count} posts`)
  })
}

test('writes that a lagging standby lacks are counted and applied again', { skip }, async (t) => {
  await using primary = await TestPostgres.listen()
  await using standby = await primary.standby()
  await using nsqd = await NsqdProcess.start()
  await nsqd.createTopic('feeds.activities', 'apply')
  await nsqd.configureTopic('feeds.activities', { retain_for: '1h' })
  const { processes, load, progresses, log } = await start(t, urlOfAll(primary, standby), nsqd)
  await standby.configure('primary_conninfo', '')
  await progresses()
  await load.stop()
  await primary.crash()
  await standby.query('SELECT pg_promote()')
  const reports = (): number => log().match(/queued [1-9]\d* commands again/g)?.length ?? 0
  await until('both have replayed', () => reports() === 2, { timeoutMs: 60_000 })
  assert.match(log(), /ERROR.*lost writes: at least \d+, made after/)
  assert.match(await processes[0]!.get('/metrics'), /^feeds_lost_writes_total [1-9]/m)
  await nsqd.drained('feeds.activities', 'apply')
  await load.verify()
})

test('behind a pooler, a writer that is killed is replaced', { skip }, async (t) => {
  await using servers = await Servers.start(true)
  await using nsqd = await NsqdProcess.start()
  const { processes, load, progresses } = await start(t, servers.url, nsqd)
  const ready = await Promise.all(processes.map((one) => request(one, '/ready')))
  const writer = processes[ready.findIndex(({ body }) => body['writer'])]!
  const head = "SELECT value::json -> 'term' AS term FROM tsq_feeds WHERE key = 'meta head'"
  assert.deepEqual(await servers.primary.query(head), [{ term: 1 }])
  await writer.end('SIGKILL')
  await progresses()
  await writer.restart()
  await load.stop()
  await load.verify()
  const kept = `SELECT name FROM pg_settings WHERE source = 'session' UNION ALL SELECT name FROM pg_prepared_statements
    UNION ALL SELECT pg_listening_channels()`
  assert.deepEqual(await servers.pooler!.query(kept), [])
})
