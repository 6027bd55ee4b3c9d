// Whatever id an add accepts, every other call finds.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Nsqadmin } from '@tsq/nsqadmin'
import { until } from '@tsq/testing'

import { Queue } from '../../src/index.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

const IDS = [
  '17',
  '-0',
  '1.50',
  '1e3',
  '9007199254740993',
  'a,b',
  ' padded ',
  ' ',
  '--flag',
  'id:a',
  'a+b&c=d%20#?/..',
  '"quoted" \\u0041',
  'line\nbreak\t',
  'é😀\u2028',
  '__proto__',
  '0123456789abcdef',
  '0123456789abcdef/1',
  'ffffffff-1111-8111-9111-111174737100',
  'x'.repeat(256),
  'é'.repeat(128),
]
/** A command line cannot carry these. */
const ONLY_IN_PROGRAMS = ['nul\0', 'half \ud83d']

async function request(url: string, body?: string): Promise<string> {
  const response = await fetch(`http://${url}`, body ? { method: 'POST', body } : {})
  const text = await response.text()
  assert.equal(response.status, 200, `${url}: ${text}`)
  return text
}

async function setUp(t: TestContext) {
  const nsqd = await startNsqd(t)
  const queue = new Queue<string>('q', { connection: nsqd.httpAddress, keepResults: true })
  const run = async (verb: string, ...words: string[]): Promise<string> => {
    const flag = `--nsqd-http-address=${nsqd.httpAddress}`
    const { code, out, err } = await tsq(...verb.split(' '), flag, '--', ...words)
    assert.equal(code, 0, `${verb} ${JSON.stringify(words)}: ${out}${err}`)
    return out + err
  }
  /** Runs the jobs that are due. One whose data is `dead` dies. */
  const work = async (): Promise<void> => {
    const worker = queue.work((job) => (job.data === 'dead' ? job.deadLetter() : job.id))
    await until('the jobs have run', async () => {
      const { waiting, running } = await queue.counts()
      return waiting + running === 0
    })
    await worker.close()
  }
  const addAll = (ids: readonly string[], data: string, delay = 0): Promise<unknown> =>
    queue.addBulk(ids.map((id) => ({ id, data, delay, reuseId: true })))
  return { nsqd, queue, run, work, addAll }
}

test('the calls of a queue find every id', async (t) => {
  const { queue, work, addAll } = await setUp(t)
  await using _ = queue
  const ids = [...IDS, ...ONLY_IN_PROGRAMS]
  const each = async (expected: unknown, call: (id: string) => Promise<unknown>): Promise<void> => {
    for (const id of ids) assert.equal(await call(id), expected, JSON.stringify(id))
  }
  await addAll(ids, 'cancelled', 60_000)
  await each(true, async (id) => (await queue.find(id))?.id === id)
  await each('cancelled', (id) => queue.cancel(id))
  await addAll(ids, 'first', 60_000)
  await each('updated', (id) => queue.update(id, { data: 'dead' }))
  await each('promoted', (id) => queue.promote(id))
  await work()
  await each('retried', (id) => queue.retry(id))
  await work()
  await each('dropped', (id) => queue.drop(id))
  await addAll(ids, 'done')
  await work()
  await each(true, async (id) => (await queue.result(id)) === id)
  await each('added', (id) => queue.rerun(id))
})

test('the commands find every id', async (t) => {
  const { queue, run, work, addAll } = await setUp(t)
  await using _ = queue
  const each = async (verb: string, ...words: string[]): Promise<void> => {
    for (const id of IDS) await run(verb, ...words, id)
  }
  await addAll(IDS, 'cancelled', 60_000)
  await each('find', 'q')
  await each('cancel --yes', 'q')
  await addAll(IDS, 'dead', 60_000)
  await each('promote', 'q')
  await work()
  for (const id of IDS)
    assert.match(await run('dead list', 'q', 'workers', id), /"dead"/, JSON.stringify(id))
  await each('dead return --yes', 'q', 'workers')
  assert.equal((await queue.counts()).dead, 0)
  await work()
  await each('dead drop --yes', 'q', 'workers')
  assert.equal((await queue.counts()).dead, 0)
  await addAll(IDS, 'done')
  await work()
  await each('result', 'q', 'workers')
  await each('rerun', 'q', 'workers')
})

test("nsqd's routes and those of the web UI find every id", async (t) => {
  const { nsqd, queue } = await setUp(t)
  await using _ = queue
  await using web = await Nsqadmin.start({
    httpAddress: '127.0.0.1:0',
    nsqdHttpAddresses: [nsqd.httpAddress],
  })
  await queue.ready()
  for (const id of [...IDS, 'nul\0']) {
    const encoded = encodeURIComponent(id)
    await request(`${nsqd.httpAddress}/pub?topic=q&id=${encoded}`, '"published"')
    await request(`${nsqd.httpAddress}/message?topic=q&publish_id=${encoded}`)
    await request(`${web.httpAddress}/api/message?topic=q&any_id=${encoded}`)
    const job = await request(`${web.httpAddress}/api/job?topic=q&channel=workers&id=${encoded}`)
    assert.match(job, /"state":"waiting"/, JSON.stringify(id))
    await request(`${web.httpAddress}/api/cancel`, JSON.stringify({ topic: 'q', publish_id: id }))
  }
  assert.equal((await queue.counts()).waiting, 0)
})
