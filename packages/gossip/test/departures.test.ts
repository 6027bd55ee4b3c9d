import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Departures } from '../src/departures.ts'

const DAY_MS = 24 * 3_600_000
const at = (hostname: string, broadcastAddress = hostname) => ({
  hostname,
  broadcastAddress,
  tcpPort: 1,
  httpPort: 2,
})

void test('a node is listed for a day, unless it returns with its address or its name', () => {
  const departures = new Departures()
  departures.add(at('a'), 0)
  assert.deepEqual(departures.list([at('b')], 5), [{ node: 'a:2', age_ms: 5 }])
  assert.deepEqual(departures.list([at('other', 'a')], 5), [])
  assert.deepEqual(departures.list([at('a', '10.0.0.9')], 5), [])
  assert.deepEqual(departures.list([], DAY_MS), [])
})

void test('only the latest hundred are kept', () => {
  const departures = new Departures()
  for (let i = 0; i < 150; i++) departures.add(at(`n${i}`), i)
  const listed = departures.list([], 150)
  assert.deepEqual([listed.length, listed[0]!.node], [100, 'n50:2'])
})

void test('nodes that ran together with one host name do not stand in for each other', () => {
  const departures = new Departures()
  const [first, second] = [at('image', 'x'), at('image', 'y')]
  departures.add(first, 0, [second])
  assert.deepEqual(departures.list([second], 0), [{ node: 'x:2', age_ms: 0 }])
  departures.add(second, 0, [])
  assert.deepEqual(departures.list([first], 0), [{ node: 'y:2', age_ms: 0 }])
  assert.deepEqual(departures.list([first, at('image', 'z')], 0), [])
})

void test('a node is listed for its topics until it is forgotten, under its last address only', () => {
  const departures = new Departures()
  departures.add(at('a', 'old'), 0, [], ['mail'])
  departures.add(at('a', 'new'), 0, [], ['mail'])
  const ageMs = 400 * DAY_MS
  assert.deepEqual(departures.list([], ageMs, 'mail'), [{ node: 'new:2', age_ms: ageMs }])
  assert.deepEqual(departures.ofSilent(at('b'), ageMs, 'mail'), [{ node: 'b:2', age_ms: ageMs }])
  assert.deepEqual(departures.list([], ageMs, 'sms'), [])
  departures.forget('new:2', [])
  assert.deepEqual(departures.list([], ageMs, 'mail'), [])
})
