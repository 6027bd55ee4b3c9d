import assert from 'node:assert/strict'
import { test } from 'node:test'

import { compileFilter } from '../../src/filter/filter.ts'
import { kernelFilter } from '../../src/filter/kernel-filter.ts'

const NSQD = 'tcp port 4150'

const cases: readonly (readonly [filter: string, expected: string])[] = [
  ['topic == "orders"', NSQD],
  ['client == "10.0.0.7:40002"', `${NSQD} and host 10.0.0.7 and port 40002`],
  [
    'latency > 1s && "[fd00::7]:4150" == nsqd && client == "10.0.0.7:1"',
    `${NSQD} and host 10.0.0.7 and port 1 and host fd00::7 and port 4150`,
  ],
  [
    'client in ("10.0.0.7:1", "10.0.0.8:2")',
    `${NSQD} and (host 10.0.0.7 and port 1 or host 10.0.0.8 and port 2)`,
  ],
  ['client == "10.0.0.7:1" || topic == "orders"', NSQD],
  ['!(client == "10.0.0.7:1")', NSQD],
  ['client != "10.0.0.7:1"', NSQD],
  ['client in ("10.0.0.7:1", "somebody")', NSQD],
  ['client ~ "^10[.]"', NSQD],
]
for (const [filter, expected] of cases) {
  test(`the capture filter for ${filter}`, () => {
    assert.equal(kernelFilter([4150], compileFilter(filter)), expected)
  })
}

test('several nsqd ports are grouped in parentheses', () => {
  const filter = compileFilter('client == "10.0.0.7:1"')
  const ports = '(tcp port 4150 or tcp port 4160)'
  assert.equal(kernelFilter([4150, 4160], filter), `${ports} and host 10.0.0.7 and port 1`)
})
