import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { encodeChecked } from '../../src/json/checked-json.ts'
import { SettingsError } from '../../src/settings/overrides.ts'
import { TopicSettings } from '../../src/settings/topic-settings.ts'
import { bodies } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const FILE = '/data/topics/t/settings.json'
const c = 'c' as ChannelName

function rateOf(topic: string, match: string): unknown {
  const broker = new MemoryBroker({ topics: [{ match, rate: 7 }] })
  return broker.topic(topic).settings.forChannel(c).rate
}

test('channel settings override topic settings, which override the configuration file', () => {
  const broker = new MemoryBroker({
    topics: [
      { match: '*', rate: 1, when_full: 'drop_oldest' },
      { match: 't', rate: 2 },
    ],
  })
  const rate = (): unknown => broker.t.settings.forChannel(c).rate
  assert.equal(rate(), 2)
  broker.t.changeSettings({ rate: 3 })
  assert.equal(rate(), 3)
  broker.t.changeSettings({ rate: '4' }, c)
  assert.equal(rate(), 4)
  assert.equal(broker.t.settings.forChannel('other' as ChannelName).rate, 3)
  const { settings, ...sources } = broker.t.settings.view(c)
  assert.deepEqual([settings['max_depth'], settings['when_full']], [0, 'drop_oldest'])
  assert.deepEqual(sources, { own: { rate: 4 }, from: { when_full: '*' }, channels: {} })
  assert.deepEqual(broker.t.settings.view().channels, { c: { rate: 4 } })
  broker.t.changeSettings({ rate: null }, c)
  assert.equal(rate(), 3)
  assert.equal(broker.t.settings.view(c).from['rate'], 'the topic')
  broker.t.changeSettings({ rate: null })
  assert.equal(rate(), 2)
})

test('patterns match whole names, and match dead-letter topics only if they end in .dead', () => {
  assert.equal(rateOf('orders.eu', 'orders.*'), 7)
  assert.equal(rateOf('ordersXeu', 'orders.*'), 0)
  assert.equal(rateOf('my.orders.eu', 'orders.*'), 0)
  assert.equal(rateOf('orders.c.dead', '*'), 0)
  assert.equal(rateOf('orders.c.dead', '*.dead'), 7)
})

test('an invalid change is refused entirely, with every reason', () => {
  const broker = new MemoryBroker()
  assert.throws(
    () => broker.t.changeSettings({ rate: 5, 'when-full': 'drop', ordr_by: 'key' }),
    (error) => {
      assert.ok(error instanceof SettingsError)
      assert.deepEqual(error.problems, [
        'when_full="drop": must be refuse or drop_oldest or drop_largest',
      ])
      assert.deepEqual(error.unknown, ['ordr_by'])
      return true
    },
  )
  assert.deepEqual(broker.t.settings.view().own, {})
  assert.equal(broker.files.readWhole(FILE), undefined)
})

test('settings survive a restart, and are deleted with their channel', async () => {
  const broker = new MemoryBroker()
  broker.consume()
  broker.t.changeSettings({ rate: 5 })
  broker.t.changeSettings({ max_depth: '1GB' }, c)
  const killed = broker.afterKill()
  assert.deepEqual(killed.t.settings.view(), broker.t.settings.view())
  const again = await broker.reopen()
  assert.equal(again.t.settings.forChannel(c).maxDepth.bytes, 1024 ** 3)
  again.t.deleteChannel(c)
  assert.equal(again.t.settings.forChannel(c).maxDepth.bytes, Infinity)
  assert.deepEqual(again.afterKill().t.settings.view().channels, {})
})

test('unknown entries in settings.json are preserved and reported', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ rate: 5 })
  const topic = { rate: 6, colour: 'red' }
  broker.files.replace(FILE, encodeChecked({ version: 1, topic, channels: { c: { a: 1 } } }), true)
  const next = broker.afterKill()
  assert.deepEqual(next.notes.slice(-2), [
    'TOPIC(t): settings.json: ignoring colour: unknown',
    'TOPIC(t): settings.json: ignoring a: unknown',
  ])
  assert.equal(next.t.settings.forChannel(c).rate, 6)
  next.t.changeSettings({ rate: 7 })
  const kept = JSON.parse(next.files.readWhole(FILE)!.toString()) as object
  assert.deepEqual(kept, {
    ...kept,
    topic: { rate: 7, colour: 'red' },
    channels: { c: { a: 1 } },
  })
})

test('the configuration file applies while settings.json is damaged', () => {
  const topics = [{ match: '*', rate: 2 }]
  const broker = new MemoryBroker({ topics })
  broker.t.changeSettings({ rate: 5 })
  broker.files.replace(FILE, Buffer.from('{"version":1,"topic":{"rate":6},'), true)
  const next = broker.afterKill()
  assert.equal(next.t.settings.forChannel(c).rate, 2)
  assert.match(next.notes.join('\n'), /settings.json is damaged/)
})

test('a value that --max-req-timeout no longer allows is kept until it is changed', async () => {
  const hour = { maxReqTimeoutMs: 3_600_000 }
  const day = { maxReqTimeoutMs: 24 * 3_600_000 }
  let broker = new MemoryBroker(day)
  broker.t.changeSettings({ retry: '1s..2h' })
  broker.channel('t', 'c')
  broker.t.changeSettings({ retry: '1s..3h' }, c)
  broker = await broker.reopen(0, hour)
  assert.match(broker.notes.join(), /settings.json: ignoring retry="1s..2h"/)
  broker.t.changeSettings({ retry: null })
  broker = await broker.reopen(0, day)
  assert.deepEqual(broker.t.settings.view().own, {})
  assert.deepEqual(broker.t.settings.view(c).own, { retry: '1s..3h' })
  broker = await broker.reopen(0, hour)
  broker.t.changeSettings({ retry: 'off' }, c)
  broker = await broker.reopen(0, day)
  assert.deepEqual(broker.t.settings.view(c).own, { retry: 'off' })
})

test('max_attempts causes a warning only if go-nsq and pynsq are shown more than their limit', () => {
  const topics = [
    { match: 'a', max_attempts: 6 },
    { match: 'b', max_attempts: 6, max_reported_attempts: 0 },
  ]
  const [warning, ...others] = new MemoryBroker({ topics }).notes
  assert.match(warning!, /^topics "b": max_attempts=6: go-nsq and pynsq finish/)
  assert.deepEqual(others, [])
})

test('a duration without a unit in the configuration file is logged with its interpretation', () => {
  const { notes } = new MemoryBroker({ topics: [{ match: 'a', max_delay: 3600n, retain_for: 0 }] })
  assert.deepEqual(notes, [
    'topics "a": max_delay=3600 has no unit and is read as milliseconds: 3.6s. Write "3600s" for seconds',
  ])
})

test('a time that discards messages needs a unit, in the configuration file too', () => {
  const topics = [{ match: 'a', ttl: 3600n }]
  assert.throws(() => new MemoryBroker({ topics }), /ttl=3600: add a unit, such as "3600s"/)
})

const withoutChecksum = (text: string) => text.replace(/,\s*"crc": \d+/, '')
const EDITS: Record<string, (text: string) => string> = {
  'a changed value': (text) => text.replace('7d', '9d'),
  'a truncated file': (text) => text.slice(0, 40),
  'an empty file': () => '',
  'an invalid value without a checksum': (text) => withoutChecksum(text).replace('7d', '9 dys'),
  'a misspelled name without a checksum': (text) =>
    withoutChecksum(text).replace('retain_', 'retian_'),
}

for (const [name, edit] of Object.entries(EDITS)) {
  test(`nothing is discarded until settings.json is repaired: ${name}`, async () => {
    const topics = [
      { match: 't', ttl: '1s', max_depth: 2, when_full: 'drop_oldest', dedupe_by: 'body' },
    ]
    let broker = new MemoryBroker({ topics, maxBytesPerFile: 100 })
    broker.t.changeSettings({ retain_for: '7d', ttl: 'off', max_depth: 0, dedupe_by: 'off' })
    broker.t.changeSettings({ rate: 1 }, broker.channel('t', 'gone').name)
    const consumer = broker.consume()
    for (const body of bodies(1, 10)) broker.pub(body)
    consumer.finishAll()
    const edited = Buffer.from(edit(broker.files.readWhole(FILE)!.toString()))
    broker.files.replace(FILE, edited, true)

    broker = await broker.reopen()
    assert.match(broker.notes[0]!, /settings.json is damaged.*tsq topic set t retain_for=/)
    broker.t.deleteChannel('gone' as ChannelName)
    assert.throws(() => broker.t.changeSettings({ rate: 5 }), /To repair it/)
    for (let i = 0; i < 5; i++) broker.publish('t', 'same', 0, { '##ttl': '10' })
    broker = await broker.reopen(30 * 86_400_000)
    const late = broker.consume()
    broker.advance(10_000)
    assert.equal(late.finishAll().length, 5)
    assert.equal(broker.t.log.firstSequence, 1)
    assert.deepEqual(broker.files.readWhole(FILE), edited)
    const replica = new TopicSettings('t', broker.topicRules, broker.t.settings.encode())
    assert.ok(replica.isDamaged)

    broker.t.changeSettings({ retain_for: '1d' })
    broker.advance(10_000)
    assert.ok(broker.t.log.firstSequence > 1)
    assert.equal(broker.afterKill().t.settings.isDamaged, false)
  })
}

test('while max_attempts is unknown, no delivery has an attempt count that clients discard', async () => {
  let broker = new MemoryBroker()
  broker.pub('m')
  broker.files.replace(FILE, Buffer.alloc(0), true)
  broker = await broker.reopen()
  const consumer = broker.consume()
  for (let i = 0; i < 7; i++) {
    broker.run()
    consumer.requeue(consumer.newest, 0)
  }
  assert.deepEqual(
    consumer.take().map(({ attempts }) => attempts),
    [1, 2, 3, 4, 5, 5, 5],
  )
})

test('a valid file that was saved by an editor with a BOM and no checksum is used', async () => {
  const broker = new MemoryBroker()
  broker.pub('m')
  const text = '\uFEFF{"version":1,"topic":{"retain_for":"9d","ttl":null},"channels":{}}\r\n'
  broker.files.replace(FILE, Buffer.from(text), true)
  const next = await broker.reopen()
  assert.deepEqual([next.notes, next.t.settings.view().own], [[], { retain_for: '9d' }])
})
