import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'

import { Queue } from '../../src/index.ts'
import { startNsqd, tsq } from '../support/tsq.ts'
import { collect, setUp } from './set-up.ts'

const DAY_MS = 86_400_000
const DAILY = { cron: '0 9 * * *', zone: 'Asia/Tokyo', name: 'digest', attempts: 2, data: 7 }

test('a schedule adds a job each day until it is removed', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const queue = open()
  const seen = collect(queue)
  assert.equal(await queue.schedule('d:7', DAILY), 'added')
  await broker.advance(2 * DAY_MS)
  const { options, next, last } = (await queue.findSchedule('d:7'))!
  assert.equal(next!.getTime() - last!.getTime(), DAY_MS)
  assert.equal(await queue.schedule('d:7', options), 'unchanged')
  assert.equal(await queue.schedule('d:7', { ...DAILY, data: 8 }), 'replaced')
  await broker.advance(DAY_MS)
  assert.equal(await queue.unschedule('d:7'), 'removed')
  assert.equal(await queue.unschedule('d:7'), 'not_found')
  await broker.advance(DAY_MS)
  assert.deepEqual([seen, reports], [[7, 7, 8], []])
})

for (const state of ['waiting', 'delayed']) {
  test(`a job that is ${state} after unschedule is cancelled by the id of its schedule`, async (t) => {
    const { broker, open } = await setUp(t)
    const queue = open()
    const id = 'digest:7'
    let runs = 0
    const work = () =>
      queue.work(() => {
        runs += 1
        throw new Error('try again')
      })
    await queue.schedule(id, { every: '1h', id, retry: '5h', attempts: 9, data: 7 })
    if (state === 'delayed') work()
    await broker.advance(2 * 3_600_000)
    assert.equal((await queue.find(id))!.state, state)
    assert.equal((await queue.findSchedule(id))!.skipped, 1)
    await queue.unschedule(id)
    assert.equal(await queue.cancel(id, { running: true }), 'cancelled')
    if (state === 'waiting') work()
    await broker.advance(DAY_MS)
    assert.equal(runs, state === 'waiting' ? 0 : 1)
  })
}

test('schedules are listed by prefix, in pages', async (t) => {
  const queue = (await setUp(t)).open()
  await Promise.all(['e:1', 'd:8', 'd:7'].map((id) => queue.schedule(id, DAILY)))
  const first = await queue.listSchedules({ prefix: 'd:', limit: 1 })
  const second = await queue.listSchedules({ prefix: 'd:', after: first.next! })
  const ids = [...first.schedules, ...second.schedules].map(({ id }) => id)
  assert.deepEqual([ids, second.next, second.total], [['d:7', 'd:8'], undefined, 2])
})

test('a wrong schedule is refused', async (t) => {
  const queue = (await setUp(t)).open()
  await assert.rejects(async () => queue.schedule('', DAILY), /1 to 200 bytes/)
  await assert.rejects(queue.schedule('a', { ...DAILY, cron: '0 25 * * *' }), /25/)
  await assert.rejects(queue.schedule('a', { ...DAILY, key: 'ann' }), /orderBy: 'key' or fairBy/)
  assert.equal(await queue.findSchedule('a'), undefined)
})

test('a call is repeated while its partition has no leader', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const reply = { outcome: 'unknown', scope: 'cluster', code: 'INCOMPLETE', detail: 'no leader' }
  let failures = 3
  const proxy = createServer((from, to) => {
    const { method, url, headers } = from
    if (url === '/calls' && failures-- > 0) to.end(JSON.stringify({ replies: [reply] }))
    else
      from.pipe(
        request(`http://${httpAddress}${url}`, { method, headers }, (response) => {
          response.pipe(to.writeHead(response.statusCode!, response.headers))
        }),
      )
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close().closeAllConnections())
  const connection = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  await using queue = new Queue('mail', { connection })
  assert.equal(await queue.schedule('a', DAILY), 'added')
  assert.ok(failures < 0)
})

test('the command line manages the schedules of a queue', async (t) => {
  const { httpAddress } = await startNsqd(t)
  await using queue = new Queue('mail', { connection: httpAddress })
  await queue.schedule('a', DAILY)
  const run = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await tsq(
      'queue-schedule',
      ...words,
      `--nsqd-http-address=${httpAddress}`,
    )
    assert.equal(code, 0, err)
    return out
  }
  await run('set', 'mail', 'b', '8', '--every=1h')
  assert.equal((await queue.findSchedule('b'))!.options.data, 8)
  assert.match(await run('show', 'mail', 'a'), /Asia\/Tokyo/)
  await run('delete', 'mail', 'a')
  assert.doesNotMatch(await run('list', 'mail'), /Tokyo/)
})
