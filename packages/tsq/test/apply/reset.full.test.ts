// What a pipeline relies on: reverting, exact values, limits, and work in proportion to the file.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { hashPassword } from '@tsq/daemon'
import { until } from '@tsq/testing'

import { carryOut, prepare } from '../../src/apply/apply.ts'
import { RunningCluster } from '../../src/apply/running.ts'
import { parseTopology } from '../../src/apply/topology.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import { MODES } from '../matrix/world.ts'
import { startNsqd, tsq } from '../support/tsq.ts'
import { depths, expectFailure, fileWith, publish, start } from './support.ts'

const get = async (url: string) => JSON.parse(await (await fetch(`http://${url}`)).text())

for (const mode of MODES) {
  test(`${mode}: --reset reverts a change, asks before a loss, and deletes nothing`, async (t) => {
    const world = await start(t, mode)
    const topic = mode === 'partitioned' ? '[topics.shop]\npartitions = 2\n' : '[topics.shop]\n'
    const first = fileWith(t, `${topic}[topics.shop.channels.c]`)
    await world.must(`apply ${first}`)
    const before = await world.must('export')
    const second = `${topic}retain_for = "1d"\nmax_depth = 1\nwhen_full = "drop_oldest"
      [topics.shop.channels.c]\nmax_depth = 0\nrate = 5`
    await world.must(`apply ${fileWith(t, second)}`)
    await publish(world)
    await expectFailure(world, `apply --reset --dry-run ${first}`, /rate: 5 -> \(unset\)/)
    // The channel loses its exemption together with the topic's limit, so nothing is dropped.
    await world.must(`apply --reset ${first}`)
    assert.equal(await world.must('export'), before)
    assert.deepEqual(await depths(world), { c: 4 })

    const filtered = '[topics.shop.channels.new]\nfilter = "json:/type in z"'
    const third = fileWith(t, `${topic}retain_for = "1d"\n${filtered}`)
    assert.match(await world.must(`apply ${third}`), /matches none of the 4 retained messages/)
    await world.must('channel empty shop c')
    const channelsOnly = `apply --reset ${fileWith(t, '[topics.shop.channels.c]')}`
    await expectFailure(world, channelsOnly, /resetting retain_for discards 4 retained.*--yes/)
    // A revert that cannot be completed fails, as the check for drift does after it.
    for (const flag of ['--yes', '--dry-run']) {
      const { code, text } = await world.run(`${channelsOnly} ${flag}`)
      assert.equal(code, mode === 'partitioned' ? 1 : 0)
      assert.equal(/cannot be reset.*partitions = "2"/.test(text), mode === 'partitioned')
    }
    assert.deepEqual(await depths(world), { c: 0, new: 0 })

    await world.must('channel delete --yes shop c')
    await publish(world)
    const { topics } = (await world.json<{ topics: { unmatchedCount?: number }[] }>('topic list'))!
    assert.equal(topics[0]!.unmatchedCount, 4)
  })
}

for (const mode of MODES) {
  test(`${mode}: a new channel's limits are checked against the history that it asks for`, async (t) => {
    const world = await start(t, mode)
    const shop = `[topics.shop]\nretain_for = "1d"\n${mode === 'partitioned' ? 'partitions = 2' : ''}`
    const applying = (limit: string, own = ''): string =>
      `apply ${fileWith(t, `${shop}\n${limit}\n[topics.shop.channels.new]\nfrom = "1d"\n${own}`)}`
    await world.must(
      `apply ${fileWith(t, `${shop}\n[topics.shop.channels.c]\nmax_depth = 0\nttl = "off"`)}`,
    )
    await publish(world)
    const warningOf = async (line: string) => (await world.run(`${line} --dry-run`)).text
    await until('the history has outlived the ttl', async () =>
      /older than the channel's ttl=10ms/.test(await warningOf(applying('ttl = "10ms"'))),
    )
    assert.doesNotMatch(await warningOf(applying('ttl = "10ms"', 'ttl = "off"')), /older than/)

    const advice = /channel shop\/new: from=1d .*max_depth = 0 in the file/
    await expectFailure(world, applying('max_depth = 1'), advice)
    await world.must('topic set shop max_depth=1')
    await world.must(applying('max_depth = 100'))
    assert.deepEqual(await depths(world), { c: 4, new: 4 })
  })
}

test('invisible characters survive apply and export, and are escaped when printed', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const run = (...words: string[]) => tsq(...words, `--nsqd-http-address=${httpAddress}`)
  const file = fileWith(t, `[topics.t.channels.c]\nfilter = 'json:/a in "کتاب\u200cها"'`)
  const applied = await run('apply', file)
  assert.equal(applied.code, 0)
  for (const { out } of [applied, await run('topic', 'show', 't')])
    assert.match(out, /"کتاب\\u200cها"/)
  const exported = fileWith(t, (await run('export')).out)
  assert.match((await run('apply', '--dry-run', exported)).out, /^no changes/)
})

test('topic show prints the value in effect in place of a hidden one', async (t) => {
  const { httpAddress } = await startNsqd(t)
  using admin = new Admin({ nsqd: httpAddress })
  await admin.setTopicSettings('t', { max_attempts: 2 })
  await admin.declare('t', 'c', { settings: { max_attempts: 5 } })
  await admin.createChannel('t', 'd', { settings: { max_attempts: 4 } })
  const { out } = await tsq('topic', 'show', 't', `--nsqd-http-address=${httpAddress}`)
  assert.match(out, /channel c: max_attempts=2 \(in place of its own 5\)/)
  assert.match(out, /channel d: max_attempts=4$/m)
})

test('a huge filter or file gets a short refusal that names the limit', async (t) => {
  const text = `[topics.t.channels.c]\nfilter = 'json:/a in ${'a'.repeat(15 * 1024 * 1024)}'`
  for (const [file, limit] of [
    [fileWith(t, text), /the limit is 1000/],
    ['/dev/zero', /the limit is 16 ?MiB/],
  ] as const) {
    const { code, err } = await tsq('apply', file)
    assert.match(err, limit)
    assert.deepEqual([code, err.length < 1_000], [2, true])
  }
})

test('only a subscriber learns what a filter makes of waiting messages', async (t) => {
  const password_hash = await hashPassword('a long password')
  const authorizations = [{ topic: 't', permissions: ['declare'] }]
  const users = [{ name: 'writer', password_hash, authorizations }]
  const nsqd = await startNsqd(t, undefined, { users, httpAuth: true })
  const topic = nsqd.broker.topic('t' as never)
  topic.channel('c' as never)
  const secret = 'writer:a long password'
  using admin = new Admin({ nsqd: nsqd.httpAddress, authSecret: secret })
  const apply = (types: string, ...flags: string[]) =>
    tsq(
      'apply',
      fileWith(t, `[topics.t.channels.c]\nfilter = "json:/code in ${types}"`),
      `--nsqd-http-address=${nsqd.httpAddress}`,
      `--nsqd-secret-file=${fileWith(t, secret)}`,
      ...flags,
    )
  assert.equal((await apply('7,8')).code, 0)
  const headers = { authorization: `Basic ${btoa(secret)}` }
  await fetch(`http://${nsqd.httpAddress}/pub?topic=t`, {
    method: 'POST',
    body: '{"code":7}',
    headers,
  })
  assert.equal((await apply('7,8,9')).code, 0)
  topic.changeSettings({ protected: true })
  for (const filter of ['json:/code in 7', 'json:/code in 8']) {
    await assert.rejects(admin.previewFilter('t', 'c', filter), /subscribe_only/)
    await assert.rejects(
      admin.previewSettings('t', {}, { channels: { c: { filter } } }),
      /subscribe_only/,
    )
    await assert.rejects(admin.setChannelSettings('t', 'c', { filter }), /subscribe_only/)
  }
  topic.changeSettings({ protected: false })
  assert.match((await apply('7')).err, /may skip.*subscribe_only.*--yes/)
  assert.equal((await apply('7', '--yes')).code, 0)
})

test('all topics are listed twice, however many the file creates', async (t) => {
  using admin = new Admin({ nsqd: (await startNsqd(t)).httpAddress, allowPartial: true })
  const listTopics = t.mock.method(admin, 'listTopics')
  const cluster = new RunningCluster(admin)
  const text = Array.from({ length: 5 }, (_, i) => `[topics.t${i}.channels.c]\n`).join('')
  await carryOut(cluster, await prepare(cluster, parseTopology(text, 'file')))
  assert.equal(listTopics.mock.callCount(), 2)
})

test('discovery can ask for one topic, without its channels', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must(`apply ${fileWith(t, '[topics.a.channels.c]\n[topics.b.channels.c]')}`)
  await world.settle()
  for (const [topic, listed] of [
    ['b', ['b']],
    ['*', []],
  ] as const) {
    const { producers } = await get(`${world.lookupds[0]!.httpAddress}/nodes?only_topic=${topic}`)
    assert.deepEqual([producers[0].topics, producers[1].topics], [listed, listed])
  }
  const { topics } = await get(
    `${world.first.address}/stats?format=json&topic=a&include_channels=false`,
  )
  assert.deepEqual(topics[0].channels, [])
})

test("a cluster with NSQ's nsqd is refused before anything is changed", async (t) => {
  const nsqd = await startNsqd(t)
  using admin = new Admin({ nsqd: nsqd.httpAddress, allowPartial: true })
  const absent = [{ node: 'old:4151', kind: 'nsqd', code: 'NOT_SUPPORTED', message: '' }]
  const { mock } = t.mock.method(admin, 'setTopicSettings', async () => ({ absent, failed: [] }))
  const topology = parseTopology('[topics.t]\nttl = "1h"', 'file')
  await assert.rejects(prepare(new RunningCluster(admin), topology), /old:4151 is NSQ's nsqd/)
  assert.ok(mock.calls.every((call) => call.arguments[2]?.dryRun === true))
})
