import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Departures } from '../src/departures.ts'

const node = (n: number) => ({
  hostname: `h${n}`,
  broadcastAddress: `h${n}`,
  tcpPort: 1,
  httpPort: 2,
})

test('100 stopped nodes are remembered', () => {
  const departures = new Departures()
  const oldest = () => departures.list([], 0)[0]!.node
  for (let n = 1; n <= 100; n++) departures.add(node(n), 0)
  assert.equal(oldest(), 'h1:2')
  departures.add(node(101), 0)
  assert.equal(oldest(), 'h2:2')
})

test('a stopped node with over 1,000 topics counts as having had any', () => {
  const departures = new Departures()
  for (const count of [1_000, 1_001])
    departures.add(node(count), 0, [], Array.from({ length: count }, String))
  assert.deepEqual(departures.list([], 0, 'other'), [{ node: 'h1001:2', age_ms: 0 }])
})
