import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'
import { Client } from '@tsq/testing'

import { Declaration } from '../../src/declare/declaration.ts'
import { clusterWith } from '../cluster/support.ts'
import { call } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'
import { adminOf, withAdmin } from './support.ts'

const HOUR = 3_600_000
const LONG = { max_delay: '14d', max_run_time: '2h', retry: '1m..12h' }

test('a declaration applies once, and an instance without options undoes nothing', async (t) => {
  const { admin } = await withAdmin(t)
  const defaults = { max_attempts: 5 }
  const declare = (settings = {}) => admin.declare('t', 'c', { settings, defaults })
  const all = await Promise.all([1, 2, 3].map(() => declare({ max_attempts: 3 })))
  assert.equal(all.filter(({ changed }) => changed).length, 1)
  assert.equal((await declare()).settings['max_attempts'], '3')
  assert.equal((await declare({ max_attempts: null })).settings['max_attempts'], '5')
  assert.deepEqual((await admin.channelSettings('t', 'c')).nodes[0]!.own, { max_attempts: '5' })
  await assert.rejects(admin.declare('u', 'c', { settings: { rat: 1 } }), /did you mean rate/)
  await assert.rejects(admin.listChannels('u'), { code: 'TOPIC_NOT_FOUND' })
})

test('an ambiguous value is refused before anything is declared', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  const given = { rate: '1000/1M', keep_finished: '1,5d' }
  await assert.rejects(admin.declare('t', 'c', { settings: given }), /minutes or months/)
  assert.equal(nsqd.broker.find('t'), undefined)
  await admin.declare('t', 'c', {})
  await assert.rejects(admin.setChannelSettings('t', 'c', given), /minutes or months/)
})

test('the operator wins until the value is unset', async (t) => {
  const { admin } = await withAdmin(t, { topics: [{ match: 'configured', rate: 1 }] })
  const declare = async (rate: number, topic = 't') => {
    const { settings, warnings } = await admin.declare(topic, 'c', { settings: { rate } })
    return [settings['rate'], ...warnings]
  }
  assert.deepEqual(await declare(5), ['5'])
  await admin.setChannelSettings('t', 'c', { rate: 2 })
  assert.deepEqual(await declare(6), ['2', 'rate=6 is not applied: an operator has set rate=2'])
  await admin.setChannelSettings('t', 'c', { rate: null })
  assert.equal((await declare(6))[0], '6')
  await admin.setTopicSettings('t', { rate: 3 })
  assert.equal((await admin.channelSettings('t', 'c')).nodes[0]!.settings['rate'], '3')
  assert.equal((await declare(6))[0], '3')
  assert.equal((await declare(6, 'configured'))[0], '1')
})

test('declared limits hold for that topic alone', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  const { limits } = await admin.declare('t', 'c', { settings: LONG })
  assert.deepEqual(Object.values(limits), [336 * HOUR, 336 * HOUR, 2 * HOUR, 168 * HOUR])
  const publish = async (query: string) =>
    (await call(nsqd.httpAddress, 'POST', `/pub?topic=${query}`, 'x')).status
  const statuses = await Promise.all(['t&defer=14d', 't&defer=15d', 'u&defer=2h'].map(publish))
  assert.deepEqual(statuses, [200, 400, 400])
  const client = await Client.open(nsqd.tcpAddress)
  t.after(() => client.close())
  client.command(`DPUB t ${336 * HOUR}`, 'x')
  assert.equal((await client.next()).text, 'OK')
  client.command(`DPUB u ${2 * HOUR}`, 'x')
  assert.match((await client.next()).text, /out of range 0-3600000$/)
})

test('a flag is the ceiling, even at its default value', async (t) => {
  const { admin } = await withAdmin(t, { maxReqTimeoutMs: HOUR, maxMsgTimeoutMs: HOUR / 4 })
  const { limits, settings, warnings } = await admin.declare('t', 'c', { settings: LONG })
  assert.deepEqual(Object.values(limits), [HOUR, HOUR, HOUR / 4, HOUR / 4])
  assert.equal(settings['retry'], '1m..1h')
  assert.equal(warnings.filter((text) => text.includes("by nsqd's --max-")).length, 3)
})

test('schedules go to one node, follow the declaration, and keep what an operator has changed', async (t) => {
  const admin = adminOf(t, [await runNsqd(t), await runNsqd(t)])
  const declare = (body: string, ...names: string[]) =>
    admin.declare('t', 'c', {
      schedules: Object.fromEntries(names.map((name) => [name, { every: '1d', body }])),
    })
  await Promise.all([1, 2].map(() => declare('old', 'edited', 'gone', 'paused')))
  await admin.setSchedule('edited', { topic: 't', every: '1d', body: 'mine' })
  await admin.pauseSchedule('paused')
  assert.match((await declare('new', 'edited', 'paused')).warnings.join(), /edited is kept/)
  assert.equal((await declare('new', 'edited', 'paused')).changed, false)
  const { schedules } = await admin.listSchedules()
  assert.deepEqual(
    schedules.map(({ name, body, paused }) => [name, body, paused]),
    [
      ['edited', 'mine', false],
      ['paused', 'new', true],
    ],
  )
})

const daily = (body: string, count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`s${i}`, { every: '1d', body }]))

test('the number of writes to the settings does not grow with the schedules', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  await admin.declare('t', 'c', {})
  const { mock } = t.mock.method(nsqd.broker.find('t')!, 'changeSettings')
  const writes = []
  for (const schedules of [daily('old', 20), daily('new', 20), daily('new', 20), {}]) {
    mock.resetCalls()
    await admin.declare('t', 'c', { schedules })
    writes.push(mock.callCount())
    assert.equal((await admin.listSchedules()).schedules.length, Object.keys(schedules).length)
  }
  assert.deepEqual(writes, [1, 2, 0, 2])
})

test('a declaration that fails halfway still owns the schedules that it has added or changed', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  const schedules = await nsqd.schedules.open()
  const set = schedules.set.bind(schedules)
  let failing = ''
  t.mock.method(schedules, 'set', async (...args: Parameters<typeof set>) => {
    const view = await set(...args)
    if (view.body === 'fails' && view.name === failing) throw new Error('the response is lost')
    return view
  })
  for (failing of ['s0', 's2']) {
    await admin.declare('t', 'c', { schedules: daily('old', 2) })
    const body = JSON.stringify({ schedules: daily('fails', 4) })
    const { status } = await call(
      nsqd.httpAddress,
      'PUT',
      '/channel/declare?topic=t&channel=c',
      body,
    )
    assert.equal(status, 503)
    assert.deepEqual(
      (await admin.declare('t', 'c', { schedules: daily('next', 2) })).warnings.filter((text) =>
        text.includes('is kept'),
      ),
      [],
    )
    const bodies = (await admin.listSchedules()).schedules.map((one) => one.body)
    assert.deepEqual(bodies, ['next', 'next'])
  }
})

test('a declared schedule gets the warnings and refusals of PUT /schedule, before any change', async (t) => {
  const { admin } = await withAdmin(t)
  const declare = (zone: string) =>
    admin.declare('t', 'c', { schedules: { s: { cron: '0 9 * * *', zone, body: 'x' } } })
  await assert.rejects(declare('BST'), /zone BST is an abbreviation/)
  await assert.rejects(admin.listChannels('t'), { code: 'TOPIC_NOT_FOUND' })
  assert.match((await declare('Etc/GMT+2')).warnings.join(), /schedule s: zone .* 2 h behind UTC/)
})

test('concurrent declarations on three nodes all take effect, and none looks like an operator', async () => {
  const { listening, timeline } = await clusterWith({})
  const channel = 'work' as ChannelName
  const names = ['rate', 'max_attempts', 'max_per_key']
  for (const value of [2, 3]) {
    const all = listening.map((node) => new Declaration(node, 'jobs' as TopicName, channel))
    const defaults = { partitions: 2, order_by: 'key' }
    await timeline.wait(
      Promise.all(
        all.map((one, i) => one.applySettings({ settings: { [names[i]!]: value }, defaults })),
      ),
    )
    await timeline.pass(2_000)
    for (const { topic, warnings } of all) {
      const { settings } = topic.settings.view(channel)
      assert.deepEqual(
        [...names, 'order_by'].map((name) => settings[name]),
        [value, value, value, 'key'],
      )
      assert.notEqual(topic.router, undefined)
      // Each names only its own change, which has no version. The first values replace nothing.
      for (const text of warnings) assert.match(text, /^this declaration has changed \w+ from /)
      assert.equal(warnings.length, value === 3 ? 1 : 0)
    }
  }
})

test('a setting of the topic has one version, whichever channel declares it', async (t) => {
  const { admin } = await withAdmin(t)
  const declare = async (channel: string, history: string | null, version?: number) => {
    const given = { settings: { retain_for: history, rate: 5 }, version }
    const { settings, warnings } = await admin.declare('t', channel, given)
    assert.equal(settings['rate'], '5')
    return [settings['retain_for'], ...warnings].join(' | ')
  }
  assert.equal(await declare('orders', '7d', 5), '7d')
  assert.match(await declare('mail', '1h'), /^7d .*version 5 of channel orders has declared/)
  assert.match(await declare('mail', null, 4), /^7d .*this declaration has version 4$/)
  assert.equal(await declare('audit', '7d'), '7d')
  assert.match(await declare('search', '2d', 5), /^2d .*changed retain_for from 7d to 2d/)
  assert.equal(await declare('mail', '9d', 6), '9d')
  assert.match(await declare('orders', '7d', 5), /^9d .*version 6 of channel mail/)
})

test('a change without a higher version is named, also on a topic that is no queue', async (t) => {
  const { admin } = await withAdmin(t)
  const declare = async (channel: string, settings = {}) =>
    (await admin.declare('t', channel, { settings })).warnings.join()
  assert.equal(await declare('a', { retain_for: '7d', rate: 5 }), '')
  assert.match(await declare('a', { rate: 6 }), /changed rate from 5 to 6\. That is expected/)
  assert.match(await declare('b', { retain_for: '1d' }), /changed retain_for from 7d to 1d/)
  assert.match(await declare('a', { rate: null }), /changed rate from 6 to unset/)
})

test('adding a setting or a schedule gets no warning, but changing or deleting one does', async (t) => {
  const { admin } = await withAdmin(t)
  const declare = async (given: object) => (await admin.declare('t', 'c', given)).warnings.join()
  assert.equal(await declare({ settings: { rate: 5 } }), '')
  assert.equal(await declare({ settings: { retain_bytes: '1GB', max_attempts: 3 } }), '')
  assert.equal(await declare({ schedules: daily('old', 1) }), '')
  assert.equal(await declare({ schedules: daily('old', 2) }), '')
  assert.match(await declare({ schedules: daily('old', 1) }), /deleted schedule s1/)
  assert.match(await declare({ schedules: daily('new', 1) }), /changed schedule s0/)
})
