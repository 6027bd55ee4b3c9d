// The commands and the web UI's API for one job, where an id can mean more than one job.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Nsqadmin } from '@tsq/nsqadmin'
import type { Nsqd } from '@tsq/nsqd'
import { until } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { NatsWorld } from '../matrix/nats-world.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

function commandsOn(...nodes: Nsqd[]): (line: string) => Promise<string> {
  const flags = nodes.map(({ httpAddress }) => `--nsqd-http-address=${httpAddress}`)
  return async (line) => {
    const { code, out, err } = await tsq(...line.split(' '), ...flags)
    return `${code}: ${out}${err}`
  }
}

async function publish({ httpAddress }: Nsqd, query: string, body: string): Promise<string> {
  const url = `http://${httpAddress}/pub?answer=id&${query}`
  return (await fetch(url, { method: 'POST', body })).text()
}

test('a run and the replacement that waits for it are both reported', async (t) => {
  const nsqd = await startNsqd(t)
  const run = commandsOn(nsqd)
  await using web = await Nsqadmin.start({
    httpAddress: '127.0.0.1:0',
    nsqdHttpAddresses: [nsqd.httpAddress],
  })
  const api = async (target: string, body?: object): Promise<string> => {
    const init = body && { method: 'POST', body: JSON.stringify(body) }
    return (await fetch(`http://${web.httpAddress}/api/${target}`, init)).text()
  }
  await using queue = new Queue('exports', { connection: nsqd.httpAddress })
  const running = new AbortController()
  using _ = { [Symbol.dispose]: () => running.abort() }
  queue.work(() => new Promise((resolve) => running.signal.addEventListener('abort', resolve)))
  await queue.add(1, { id: 'export-7' })
  await until('it runs', async () => (await queue.counts()).running === 1)
  const { id } = JSON.parse((await run('find exports export-7 --json')).slice(3)) as { id: string }
  const namesTheRun = new RegExp(`the job that it has replaced is still running \\(${id}\\)`)

  await queue.add(2, { id: 'export-7', replace: 'after' })
  assert.match(
    await run('find exports export-7'),
    /^0: .*stored\n {2}workers: in flight with .*\n {2}workers: its replacement waits/,
  )
  const hasTheRun = new RegExp(`"running":\\{"id":"${id}"`)
  assert.match(await api('job?topic=exports&channel=workers&id=export-7'), hasTheRun)
  assert.match(await api('message?topic=exports&any_id=export-7'), hasTheRun)
  const cancelled = await run('cancel exports export-7 --yes')
  assert.match(cancelled, /^0: .*cancelled for workers; the job/)
  assert.match(cancelled, namesTheRun)
  assert.match(await run('find exports export-7'), /stored\n {2}workers: in flight with .*\n$/)

  await queue.add(3, { id: 'export-7', replace: 'after' })
  assert.match(await api('cancel', { topic: 'exports', publish_id: 'export-7' }), namesTheRun)
})

test('an id that is both a publish id and a message id means the former', async (t) => {
  const nsqd = await startNsqd(t)
  const run = commandsOn(nsqd)
  await run('topic set mail dedupe_by=id track_ids=yes')
  await run('channel create mail workers')
  const id = await publish(nsqd, 'topic=mail', 'by message id')
  assert.match(await run(`cancel mail ${id} --publish-id --yes`), /^1: .*no nsqd knows/)
  await publish(nsqd, `topic=mail&id=${id}`, 'by publish id')
  assert.match(await run(`find mail ${id} --body`), /by publish id\n$/)
  assert.match(await run(`cancel mail ${id} --yes`), /^0: .*cancelled for workers/)
  assert.match(await run('list mail workers'), /by message id\n1 message\n$/)
})

test('a message id that two nodes have issued cancels nothing', async (t) => {
  // With one node id and one starting epoch, which is random, the nodes issue the same ids.
  const random = t.mock.method(Math, 'random', () => 0.5)
  const nodes = [await startNsqd(t, 7), await startNsqd(t, 7)]
  const run = commandsOn(...nodes)
  await run('channel create mail workers')
  random.mock.restore()
  const ids = await Promise.all(nodes.map((nsqd) => publish(nsqd, 'topic=mail', 'm')))
  assert.equal(ids[0], ids[1])
  assert.match(await run(`cancel mail ${ids[0]} --yes`), /^1: .*matches a message on each of/)
  assert.match(await run('list mail workers'), /\n2 messages\n$/)
})

test('a large integer in a header keeps its digits', async (t) => {
  const nsqd = await startNsqd(t)
  using admin = new Admin({ nsqd: nsqd.httpAddress })
  await admin.declare('mail', 'workers', { settings: { dedupe_by: 'id', track_ids: true } })
  const digits = '9007199254740993'
  const call = { op: 'replace', topic: 'mail', id: 'a', body: 'm', headers_json: `{"n":${digits}}` }
  const body = JSON.stringify({ calls: [call] })
  await fetch(`http://${nsqd.httpAddress}/calls`, { method: 'POST', body })
  const found = await admin.findMessage('mail', { publishId: 'a' }, { maxBytes: 1 })
  const { messages } = await admin.listMessages('mail', 'workers')
  assert.deepEqual([found.headers?.['n'], messages[0]?.headers['n']].map(String), [digits, digits])
  assert.match(await commandsOn(nsqd)('find mail a --body --json'), new RegExp(`"n": ${digits}`))
})

for (const mode of ['without NATS', 'partitioned'] as const) {
  test(`the commands reach a job on any of several nodes, ${mode}`, async (t) => {
    const world = await (mode === 'partitioned' ? NatsWorld.start(t, mode) : PlainWorld.start(t))
    const partitions = mode === 'partitioned' ? ' partitions=4' : ''
    await world.must(`topic set jobs dedupe_by=id track_ids=yes keep_finished=1d${partitions}`)
    await world.must('channel create jobs c')
    await world.settle()
    for (const id of ['a', 'b', 'c', 'd']) {
      await world.must(`replace jobs ${id} x --delay=10m`)
      assert.match(await world.must(`find jobs ${id}`), /: stored\n {2}c: deferred until/)
      assert.match(await world.must(`promote jobs ${id}`), /due now for c/)
      assert.match(await world.must(`cancel jobs ${id} --dry-run`), /cancelled for c\ndry run/)
      assert.match(await world.must(`cancel jobs ${id}`), /cancelled for c/)
      assert.match(await world.must(`rerun jobs c ${id}`), /added for c/)
      assert.match((await world.run(`rerun jobs c ${id}`)).text, /not added, since a message/)
    }
    assert.match((await world.run('find jobs e')).text, /no nsqd knows message e/)
  })
}
