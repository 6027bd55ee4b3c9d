// An id is a duplicate only of the same work.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { fallbackIdOf } from '@tsq/protocol'
import * as fc from '@tsq/testing/fast-check'

import { valueHashOf } from '../../src/json/value-hash.ts'
import { drain, type ManualBroker } from '../support/manual-broker.ts'
import { type MemoryBroker, withChannels } from '../support/memory-broker.ts'
import { add, replace, REUSE, TRACKED } from './jobs.ts'

const UUID = '1b9d6bcd-bbfd-4b2d-9b5d-ab8dfbbd4bed'
const SKIP = { '##skip_if_taken': 'true' }

function hashOf(text: string): number {
  // The bytes around the value must not be read.
  const bytes = Buffer.from(`1${text}1`)
  return valueHashOf(bytes, 1, bytes.length - 1)
}

function outcomeOf(broker: ManualBroker, id: string, body: string, headers = {}): string {
  if (add(broker, id, body, 0, headers)) return 'stored'
  return broker.topic('t').intake.wasTaken ? 'taken' : 'duplicate'
}

function addFamily(broker: ManualBroker, children: readonly object[]): string {
  return outcomeOf(broker, 'a', JSON.stringify({ body: '1', children }), {
    '##with_children': 'true',
  })
}

function deep(inner: string): string {
  return '['.repeat(50_000) + inner + ']'.repeat(50_000)
}

function topicWith(settings: Record<string, string | boolean>): MemoryBroker {
  const broker = withChannels('c')
  broker.t.changeSettings(settings)
  return broker
}

test('every spelling of a JSON value has the same hash', async () => {
  for (const spellings of [
    ['{"a":1,"b":[true,null]}', ' { "b" : [ true , null ] ,\n"a": 1.0 } '],
    ['"<é/😀\\n"', '"\\u003c\\u00E9\\/\\ud83d\\ude00\\u000a"'],
    ['1200', '1200.00', '12e2', '1.2E+3', '0.012e5'],
    ['0.05', '5e-2', '5e-02', '0.0500'],
    ['0', '-0', '0.0', '0e7'],
  ])
    assert.equal(new Set(spellings.map(hashOf)).size, 1, spellings.join(' '))
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      assert.equal(hashOf(JSON.stringify(value)), hashOf(JSON.stringify(value, undefined, 2)))
    }),
  )
})

test('other values, and texts that are not JSON, have other hashes', () => {
  const texts = [
    ...'1 -1 10 0.1 101 11 1.01 "1" 01 1. 1e true "true" tru false null [] {} "" [[]] [1]'.split(
      ' ',
    ),
    ...'[1,2] [2,1] [1,] {"a":1,"b":2} {"a":2,"b":1} {"a":"b"} {"b":"a"} ["a","b"]'.split(' '),
    ...'["ab"] {"a":{"b":1}} {"b":{"a":1}} {"a":1 "a "a\\ "\\u12 "\\x" {"a"}'.split(' '),
    '9007199254740992',
    '9007199254740993',
    'a b',
    'a  b',
    '1 2',
    deep('1'),
    deep('2'),
  ]
  assert.equal(new Set(texts.map(hashOf)).size, texts.length)
  const many = Array.from({ length: 5_000 }, (_, i) => hashOf(`{"order":${i},"paid":${i % 7}}`))
  assert.equal(new Set(many).size, many.length)
})

for (const [name, settings] of Object.entries({ default: {}, tracked: TRACKED })) {
  test(`${name} ids refuse other content, also after the message has ended and nsqd has restarted`, async () => {
    const broker = topicWith(settings)
    const own = { name: 'mail', '##key': 'k' }
    const ids = ['a', UUID]
    const check = (one: ManualBroker): void => {
      for (const id of ids) {
        const outcomes = [
          outcomeOf(one, id, '{"b": 2, "a": 1}', { ...own, traceparent: 'x', '##priority': '1' }),
          outcomeOf(one, id, '{"a":1,"b":3}', own),
          outcomeOf(one, id, '{"a":1,"b":2}', { ...own, name: 'sms' }),
          outcomeOf(one, id, '{"a":1,"b":2}', { name: 'mail' }),
          outcomeOf(one, id, '{"a":1,"b":3}', SKIP),
        ]
        assert.deepEqual(outcomes, ['duplicate', 'taken', 'taken', 'taken', 'duplicate'])
      }
    }
    for (const id of ids) assert.equal(outcomeOf(broker, id, '{"a":1,"b":2}', own), 'stored')
    check(broker)
    assert.equal(broker.t.intake.duplicateCount, 4)
    broker.run()
    assert.equal(drain(broker, 't', 'c').length, 2)
    broker.pass(2_000)
    check(broker)
    check(broker.afterKill())
    check(await broker.reopen())
  })
}

test('the window keeps each content while it grows and wraps around', () => {
  const broker = topicWith({ dedupe_count: '3000' })
  for (let i = 0; i < 4_000; i++) add(broker, `id-${i}`, `${i}`)
  broker.run()
  for (const i of [1_001, 2_047, 2_048, 3_999]) {
    const outcomes = [`${i}`, `${i + 1}`].map((body) => outcomeOf(broker, `id-${i}`, body))
    assert.deepEqual(outcomes, ['duplicate', 'taken'])
  }
})

test('a pending job keeps its content after dedupe_for, and a replacement changes it', async () => {
  const broker = topicWith(TRACKED)
  add(broker, 'a', '1')
  broker.pass(60_000)
  const next = await broker.reopen()
  const outcomes = (): string[] => ['1', '2'].map((body) => outcomeOf(next, 'a', body))
  assert.deepEqual(outcomes(), ['duplicate', 'taken'])
  assert.equal(outcomeOf(next, 'a', '2', REUSE), 'duplicate')
  assert.equal(replace(next, 'a', '2'), 'replaced')
  assert.deepEqual(outcomes(), ['taken', 'duplicate'])
})

test('a token that is copied to other content is no resend', () => {
  const broker = topicWith(TRACKED)
  const outcomes = ['1', '1', '2'].map((body) => outcomeOf(broker, 'a', body, { '##once': 't' }))
  assert.deepEqual(outcomes, ['stored', 'duplicate', 'taken'])
})

test("a parent's children are part of its content, also after a restart", async () => {
  const broker = topicWith(TRACKED)
  const named = { body: '3', headers_json: '{"name":"page"}' }
  assert.equal(addFamily(broker, [{ body: '2' }, named]), 'stored')
  broker.pass(2_000)
  for (const one of [broker, broker.afterKill()]) {
    const outcomes = [
      addFamily(one, [{ body: '2.0', delay_ms: 5 }, named]),
      addFamily(one, [{ body: '2' }, { body: '3' }]),
      addFamily(one, [{ body: '2' }]),
      outcomeOf(one, 'a', '1'),
    ]
    assert.deepEqual(outcomes, ['duplicate', 'taken', 'taken', 'taken'])
  }
})

test('a parent that was stored without the hash of its children refuses nothing', () => {
  const broker = topicWith(TRACKED)
  add(broker, 'a', '1', 0, { '##children': '0000000000000001/0' })
  broker.pass(2_000)
  assert.equal(outcomeOf(broker.afterKill(), 'a', '2'), 'duplicate')
})

test('neither a field that an operator has named nor a fallback id compares content', () => {
  const byField = topicWith({ dedupe_by: 'json:/id' })
  const [first, second] = ['{"id":"a","n":1}', '{"id":"a","n":2}']
  assert.deepEqual(
    [first, second].map((body) => outcomeOf(byField, 'a', body)),
    ['stored', 'duplicate'],
  )
  const [byDefault, id] = [topicWith({}), fallbackIdOf(UUID)]
  assert.deepEqual(
    [first, second].map((body) => outcomeOf(byDefault, id, body)),
    ['stored', 'duplicate'],
  )
})
