// No request or script discards or creates anything that it has not asked for.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'

import { until } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { startNsqd, tsq, wordsOf } from '../support/tsq.ts'

const refusal = (message: RegExp) => ({ code: 'WOULD_DISCARD', message })

async function setUp(t: TestContext, count = 1) {
  const nodes = await Promise.all(Array.from({ length: count }, () => startNsqd(t)))
  const addresses = nodes.map(({ httpAddress }) => httpAddress)
  const admin = new Admin({ nsqd: addresses })
  t.after(() => admin.close())
  const run = (line: string) => tsq(...wordsOf(line), `--nsqd-http-address=${addresses.join()}`)
  const http = async (method: string, target: string, body?: string) => {
    const response = await fetch(`http://${addresses[0]}${target}`, { method, body: body ?? null })
    return { status: response.status, text: await response.text() }
  }
  /** Three messages on the first node, which are older than the shortest `ttl`. */
  const publish = async (): Promise<void> => {
    await http('POST', '/mpub?topic=t', '{"n":1}\n{"n":2}\n{"n":3}')
    await setTimeout(20)
  }
  return { address: addresses[0]!, admin, run, http, publish }
}

test('nsqd refuses every limit that would discard a backlog, unless the request says so', async (t) => {
  const { admin, http, publish } = await setUp(t)
  await admin.createChannel('t', 'c')
  await publish()
  const target = '/topic/settings?topic=t&channel=c'
  const changes = [
    [{ ttl: '10ms' }, 'ttl discards 3 unfinished messages of channel c'],
    [{ max_depth: 1, when_full: 'drop_oldest' }, 'max_depth discards 2 waiting messages'],
    [{ filter: 'json:/n=1' }, 'filter discards 2 unfinished messages'],
  ] as const
  for (const [change, effect] of changes) {
    for (const query of ['', '&dry_run=true', '&discard=false']) {
      const { status, text } = await http('PUT', target + query, JSON.stringify(change))
      assert.equal(status, 409, text)
      assert.match(text, new RegExp(`WOULD_DISCARD.*${effect}.*discard=true`))
    }
  }
  assert.deepEqual((await admin.channelSettings('t', 'c')).nodes[0]!.own, {})
  assert.equal((await http('PUT', target, '{"ttl":"1h","max_depth":1}')).status, 200)
  assert.equal((await http('PUT', `${target}&discard=true`, '{"ttl":"10ms"}')).status, 200)
})

test('unsetting what keeps messages is refused too', async (t) => {
  const { admin, publish } = await setUp(t)
  await admin.setTopicSettings('t', { retain_for: '1h' }, { channels: { c: { ttl: 'off' } } })
  await admin.setTopicSettings('t', { ttl: '10ms' })
  await publish()
  await assert.rejects(admin.setChannelSettings('t', 'c', { ttl: null }), refusal(/3 unfinished/))
  await admin.emptyChannel('t', 'c')
  await assert.rejects(admin.setTopicSettings('t', { retain_for: null }), refusal(/3 retained/))
  await admin.setTopicSettings('t', { retain_for: null }, { discard: true })
})

test("the messages that wait for a topic's first channel survive its limits, and a copy of settings", async (t) => {
  const { admin, http, publish } = await setUp(t, 2)
  await publish()
  const settings = { ttl: '10ms' }
  await assert.rejects(admin.createChannel('t', 'c', { settings }), refusal(/3 unfinished/))
  await assert.rejects(
    admin.setTopicSettings('t', {}, { channels: { c: settings } }),
    refusal(/3 unfinished/),
  )
  const copy = JSON.stringify({ revision: 9, topic: settings, channels: {} })
  assert.match((await http('PUT', '/topic/settings/copy?topic=t', copy)).text, /SETTINGS_KEPT/)
  assert.deepEqual((await admin.listChannels('t')).channels, [])

  const { warnings } = await admin.declare('t', 'd', { settings })
  assert.match(warnings.join(), /ttl=10ms is not applied, because it discards 3 unfinished/)
  assert.equal((await admin.countMessages('t', 'd')).waiting, 3)
})

test('a script is refused on all nodes if one would discard, and goes on with --yes', async (t) => {
  const { admin, run, publish } = await setUp(t, 2)
  await admin.createChannel('t', 'c')
  await admin.createChannel('t', 'spare')
  await publish()
  const lines = [
    'channel set t c ttl=10ms',
    'topic set t ttl=10ms',
    'channel seek t c end',
    'channel copy t c spare --force',
  ]
  await admin.emptyChannel('t', 'c')
  await publish()
  for (const line of lines) {
    const { code, err } = await run(line)
    assert.equal(code, 1, line)
    assert.match(err, /nothing was changed.*--yes/i)
  }
  for (const { own, channels } of (await admin.topicSettings('t')).nodes)
    assert.deepEqual([own, channels], [{}, {}])
  assert.equal((await admin.countMessages('t', 'c')).waiting, 3)
  assert.equal((await run('channel seek t c beginning')).code, 0)
  for (const line of lines) assert.equal((await run(`${line} --yes`)).code, 0, line)
})

test('a command says what it has created, and otherwise creates nothing', async (t) => {
  const { admin, run, http } = await setUp(t)
  assert.match((await run('topic set t rate=5')).err, /topic t did not exist, and has been created/)
  assert.equal((await run('topic set t rate=6')).err, '')
  assert.match((await run('topic set u rate=5 --json')).out, /"created": true/)
  assert.equal((await admin.setTopicSettings('v', { rate: 5 })).created, true)
  assert.equal((await admin.setTopicSettings('v', { rate: 6 })).created, undefined)
  assert.match((await http('PUT', '/topic/settings?topic=w', '{"rate":5}')).text, /"created":true/)
  assert.match((await run('schedule set s --every=24h t x')).err, /schedule s did not exist/)
  assert.equal((await run('schedule set s --every=12h t x')).err, '')

  for (const line of [
    'topic unset typo rate',
    'topic pause typo',
    'channel set typo c rate=5',
    'channel set t typo rate=5',
    'channel unset t typo rate',
    'channel pause t typo',
  ])
    assert.equal((await run(line)).code, 1, line)
  const { topics } = await admin.listTopics()
  assert.deepEqual(
    topics.map(({ name, channels }) => [name, channels.length]),
    ['t', 'u', 'v', 'w'].map((name) => [name, 0]),
  )
})

test("a script deletes a queue's dead jobs only with --yes, and NSQ's route responds as before", async (t) => {
  const { address, admin, run, http } = await setUp(t)
  for (const name of ['a', 'b']) {
    await using queue = new Queue(name, { connection: address }).on('failed', () => undefined)
    queue.work((job) => job.deadLetter('declined'))
    await queue.add(1)
    await until('the job is dead', async () => (await queue.counts()).dead === 1)
  }
  for (const line of ['topic delete a', 'channel delete a workers']) {
    const { code, err } = await run(line)
    assert.equal(code, 1)
    assert.match(
      err,
      /this also discards 1 dead job\. Nothing was changed; to accept that, add --yes/,
    )
  }
  assert.match((await run('topic delete a --yes')).out, /^also discarded: 1 dead job, /m)
  assert.deepEqual(await http('POST', '/topic/delete?topic=b'), { status: 200, text: '' })
  assert.deepEqual((await admin.listTopics()).topics, [])
})
