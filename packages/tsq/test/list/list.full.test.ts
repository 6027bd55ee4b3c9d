// Support work on the command line, by the ids that jobs were added with.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { Consumer, EventBus, Producer, Queue } from '../../src/index.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

const HEX_ID = '0123456789abcdef'

test('jobs are listed, shown, promoted, retried and dropped', async (t) => {
  const nsqd = await startNsqd(t)
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await tsq(
      ...line.split(' '),
      `--nsqd-http-address=${nsqd.httpAddress}`,
    )
    const text = (out + err).replaceAll(`${nsqd.httpAddress}: `, '').trimEnd()
    return `${code}: ${text.replaceAll(/\d{4}-\S+Z/g, 'TIME')}`
  }
  await using queue = new Queue('mail', { connection: nsqd.httpAddress, attempts: 1 })
  const runs: string[] = []
  let isBroken = true
  queue
    .on('failed', () => {})
    .work(({ id }) => {
      if (isBroken) throw new Error('mailbox full')
      runs.push(id)
    })
  for (const id of ['receipt-17', 'a,b', HEX_ID]) await queue.add({ to: 'ann' }, { id })
  for (const to of ['ann', 'bob']) await queue.add({ to }, { id: `trial-${to}`, delay: '14d' })
  await until('three are dead', async () =>
    (await run('list mail workers --state=dead')).endsWith('3 messages'),
  )
  isBroken = false

  const first = await run('list mail workers --state=delayed --limit=1')
  assert.match(
    first,
    /^0: trial-ann {2}deferred until TIME, 0 attempts {2}\{"to":"ann"\}\n1 message; for more, add --after=\S+$/,
  )
  const bob = '0: trial-bob  deferred until TIME, 0 attempts  {"to":"bob"}\n1 message'
  assert.equal(await run(`list mail workers --state=delayed ${first.split(' ').at(-1)}`), bob)
  assert.equal(await run('list mail workers --where=json:/to=bob'), bob)
  assert.match(await run('list mail workers --state=failed'), /^2: .*must be pending, waiting/)
  const { messages } = JSON.parse((await run('list mail workers --state=dead --json')).slice(3))
  assert.deepEqual([messages[0].publishId, messages[0].body], ['receipt-17', '{"to":"ann"}'])
  assert.match(await run('find mail receipt-17 --body'), /mailbox full\n\{"to":"ann"\}$/)
  assert.equal(JSON.parse((await run('find mail a,b --body --json')).slice(3)).body, '{"to":"ann"}')

  assert.equal(await run('promote mail trial-bob'), '0: due now for workers')
  assert.match(await run('promote mail trial-bob'), /^1: not deferred/)
  assert.equal(await run('dead return mail workers receipt-17'), '0: 1 message returned')
  await until('both have run', () => runs.length === 2)
  assert.deepEqual(runs, ['trial-bob', 'receipt-17'])
  assert.equal(await run('dead drop mail workers a,b'), '0: 1 message dropped')
  // No dead letter has that id now, so it is a list.
  assert.match(await run('dead drop mail workers a,b'), /^1: [^]*no dead letter matches id a\n/)
  assert.match(await run('dead drop mail workers --publish-id'), /^2: .*--publish-id needs an id/)
  assert.equal(await run(`dead drop mail workers ${HEX_ID} --publish-id`), '0: 1 message dropped')
})

test("a job's name, priority and limit on run time are shown, and survive a replacement of its data", async (t) => {
  const nsqd = await startNsqd(t)
  const run = async (line: string): Promise<string> =>
    (await tsq(...line.split(' '), `--nsqd-http-address=${nsqd.httpAddress}`)).out
  await using queue = new Queue('mail', { connection: nsqd.httpAddress })
  await queue.add(1, {
    id: 'trial-17',
    name: 'remind',
    priority: 3,
    attempts: 1,
    maxRunTime: '90s',
  })
  await run('replace mail trial-17 2')
  assert.match(
    await run('list mail workers'),
    /^trial-17 .*, name remind, priority 3, max_run_time 1m30s {2}2\n/,
  )
  assert.match(
    await run('find mail trial-17 --body'),
    /stored, name remind, priority 3, max_run_time 1m30s\n/,
  )
  queue.on('failed', () => {}).work({ remind: () => Promise.reject(new Error('no')) })
  await until('its one attempt has failed', async () => (await queue.counts()).dead === 1)
  assert.match(
    await run('dead list mail workers'),
    /2 {2}\(id trial-17, name remind, priority 3, max_run_time 1m30s\)\n/,
  )
})

test('a reused id returns only its latest dead job, and cancel says how to delete a dead one', async (t) => {
  const nsqd = await startNsqd(t)
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await tsq(
      ...line.split(' '),
      `--nsqd-http-address=${nsqd.httpAddress}`,
    )
    return `${code}: ${out}${err}`
  }
  await using queue = new Queue('mail', { connection: nsqd.httpAddress, attempts: 1 })
  queue.on('failed', () => {}).work(() => Promise.reject(new Error('no')))
  for (const n of [1, 2, 3]) {
    await queue.add(n, { id: 'sync', reuseId: true, name: `n${n}` })
    await until('it is dead', async () => (await queue.counts()).dead === n)
  }
  await queue.pause()
  assert.match(await run('list mail workers --state=dead --name=n2'), /name n2 [^]*\n1 message\n/)
  assert.match(
    await run('cancel mail sync'),
    /dead in workers; .* tsq dead drop mail workers sync\n/,
  )
  assert.match(
    await run('dead return mail workers sync'),
    /^0: .*1 message returned\nsync: 2 earlier/,
  )
  const job = await queue.find('sync')
  assert.deepEqual([job?.state, job?.data], ['waiting', 3])
  assert.match(await run('dead return mail workers sync --publish-id'), /^1: .*a later message has/)
  assert.equal((await queue.counts()).dead, 2)
  await run('dead drop mail workers --limit=1 --yes')
  assert.match(await run('dead return mail workers sync'), /^1: .*1 dead letter, and a later/)
  assert.deepEqual(await queue.counts(), { waiting: 1, delayed: 0, running: 0, dead: 1 })
})

test('an id of several fields finds its dead letter', async (t) => {
  const nsqd = await startNsqd(t)
  const run = async (line: string): Promise<string> =>
    (await tsq(...line.split(' '), `--nsqd-http-address=${nsqd.httpAddress}`)).out
  await run('topic set shop dedupe_by=json:/source,json:/id')
  await using bus = new EventBus({ connection: nsqd.httpAddress })
  bus.consume('shop', 'billing', (message) => message.deadLetter('no'))
  await bus.ready()
  for (const source of ['web', 'app']) await bus.publish('shop', { source, id: 'e2' })
  await until('both are dead', async () =>
    /2 dead letters/.test(await run('dead list shop billing')),
  )
  assert.match(await run('dead list shop billing web,e2'), /1 dead letter[^]*"web"/)
  assert.match(await run('dead drop shop billing web,e2'), /1 message dropped/)
  assert.match(await run('dead list shop billing'), /1 dead letter[^]*"app"/)
})

test("a job's id that looks like a message id needs no flag", async (t) => {
  const nsqd = await startNsqd(t)
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await tsq(
      ...line.split(' '),
      `--nsqd-http-address=${nsqd.httpAddress}`,
    )
    return `${code}: ${out}${err}`
  }
  await using queue = new Queue('mail', { connection: nsqd.httpAddress, attempts: 1 })
  for (const id of [HEX_ID, HEX_ID.toUpperCase()]) {
    await queue.add(1, { id, delay: '1d' })
    assert.match(await run(`find mail ${id}`), /^0: [^]*workers: deferred/)
    assert.match(await run(`promote mail ${id}`), /^0: .*due now/)
    assert.match(await run(`cancel mail ${id} --yes`), /^0: .*cancelled for workers/)
    assert.equal(await queue.find(id), undefined)
  }
  queue.on('failed', () => {}).work(() => Promise.reject(new Error('no')))
  await queue.add(1, { id: HEX_ID })
  await until('it is dead', async () => (await queue.counts()).dead === 1)
  assert.match(await run(`cancel mail ${HEX_ID} --yes`), /tsq dead drop mail workers 0123\w+\n/)
  assert.match(await run(`dead list mail workers ${HEX_ID}`), /^0: .*1 dead letter\n/)
  assert.match(await run(`dead return mail workers ${HEX_ID} --yes`), /^0: .*1 message returned/)
  await until('it is dead again', async () => (await queue.counts()).dead === 1)
  assert.match(await run(`dead drop mail workers ${HEX_ID} --yes`), /^0: .*1 message dropped/)

  await run('topic create plain')
  for (const topic of ['mail', 'plain']) {
    for (const verb of ['find', 'promote', 'cancel --yes'])
      assert.match(await run(`${verb} ${topic} ${HEX_ID}`), /^1: .*no nsqd (has|knows) message/)
  }
})

test('a dead letter is returned by its publish id, whichever ids its topic keeps', async (t) => {
  const nsqd = await startNsqd(t)
  const run = (line: string) => tsq(...line.split(' '), `--nsqd-http-address=${nsqd.httpAddress}`)
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  for (const topic of ['plain', 'deduped']) {
    await run(`topic create ${topic}`)
    if (topic === 'deduped') assert.equal((await run(`topic set ${topic} dedupe_by=id`)).code, 0)
    await using consumer = new Consumer({ nsqd: nsqd.tcpAddress, topic, channel: 'c' })
    let runs = 0
    consumer.run((message) => {
      if (++runs === 1) message.deadLetter('no')
    })
    await producer.publish(topic, 'x', { id: 'order-1' })
    await until('it is dead', async () =>
      (await run(`dead list ${topic} c`)).out.includes('order-1'),
    )
    assert.match((await run(`dead return ${topic} c order-1`)).out, /1 message returned/)
    await until('it has run again', () => runs === 2)
  }
})

test('finished jobs are listed, shown and run again', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await tsq(...line.split(' '), `--nsqd-http-address=${httpAddress}`)
    return `${code}: ${(out + err).replaceAll(/\d{4}-\S+Z/g, 'TIME')}`
  }
  await using queue = new Queue('mail', { connection: httpAddress, keepFinished: '7d' })
  const recorded = (count: number): Promise<unknown> =>
    until(`${count} have ended`, async () => (await queue.counts()).finished === count)
  queue.work(() => {})
  await queue.add(1, { id: 'trial', delay: '14d' })
  await queue.cancel('trial')
  await queue.add(2, { id: 'receipt' })
  await recorded(2)
  assert.match(
    await run('list mail workers --state=finished'),
    /^0: receipt {2}finished at TIME by .+ after \S+, added at TIME, 1 attempt {2}2\ntrial {2}cancelled at TIME/,
  )
  assert.match(await run('find mail never'), /^1: .*the records go back to TIME/)
  assert.match(await run('rerun mail workers trial'), /^0: .*added for workers/)
  await recorded(3)
  assert.match(await run('find mail trial'), /workers: finished at TIME/)
  assert.doesNotMatch(await run('status --all'), /no consumer/)
})

test('a replacement keeps the key, due time and headers that its flags do not give', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const run = (line: string) => tsq(...line.split(' '), `--nsqd-http-address=${httpAddress}`)
  await using queue = new Queue('mail', { connection: httpAddress, orderBy: 'key' })
  const factsOf = async (id: string): Promise<unknown[]> => {
    const { data, key, state } = (await queue.find(id))!
    return [data, key, state]
  }
  const due = new Date(Date.now() + 86_400_000)
  await queue.add('reminder', { id: 'r', key: 'k', delay: due })
  await run('replace mail r 1')
  assert.deepEqual(await factsOf('r'), [1, 'k', 'delayed'])
  const { channels } = JSON.parse((await run('find mail r --json')).out)
  assert.ok(Math.abs(Date.parse(channels[0].due) - due.getTime()) < 20, channels[0].due)
  await run('replace mail r 2 --key=other --delay=0')
  assert.deepEqual(await factsOf('r'), [2, 'other', 'waiting'])
  assert.match((await run('replace mail r 3')).err, /behind any others with its key/)
  assert.deepEqual(await factsOf('r'), [3, 'other', 'waiting'])

  await using books = new Queue('books', { connection: httpAddress, keepResults: true })
  await books.add('parent', { id: 'p', children: [{ data: 'child' }] })
  assert.match((await run('replace books p 4')).err, /a parent or a child/)
  assert.equal((await books.find('p'))?.data, 'parent')

  // No channel has this message yet.
  await run('topic set plain dedupe_by=id track_ids=yes')
  const init = { method: 'POST', body: 'old', headers: { 'X-Nsqext-trace': 't7' } }
  await fetch(`http://${httpAddress}/pub?topic=plain&id=a&delay=30m&ttl=2h`, init)
  await run('replace plain a new')
  await run('channel create plain c')
  const found = JSON.parse((await run('find plain a --body --json')).out)
  assert.deepEqual(
    [found.body, found.channels[0].state, found.headers.trace],
    ['new', 'deferred', 't7'],
  )
  assert.ok('##ttl' in found.headers)
})

test("the replacement of a running job has its key, and is not delayed until that run's timeout", async (t) => {
  const { httpAddress } = await startNsqd(t)
  await using queue = new Queue('mail', { connection: httpAddress, orderBy: 'key' })
  const runs: unknown[] = []
  queue.work(async ({ data, key }) => {
    if (data === 1) await tsq('replace', 'mail', 'a', '2', `--nsqd-http-address=${httpAddress}`)
    runs.push([data, key])
  })
  await queue.add(1, { id: 'a', key: 'k' })
  await until('both have run', () => runs.length === 2)
  assert.deepEqual(runs, [
    [1, 'k'],
    [2, 'k'],
  ])
})
