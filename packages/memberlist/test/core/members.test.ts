import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemberRecord } from '../../src/core/members/member.ts'
import { Members } from '../../src/core/members/members.ts'

const ADDRESS = '127.0.0.1'
const NONE = Buffer.alloc(0)

test('128 addresses of former members are remembered, and those that left are dropped first', () => {
  const members = new Members(() => 0)
  const forget = (port: number, state: 'dead' | 'left') => {
    const alive = { node: `n${port}`, addr: NONE, port, incarnation: 1, meta: NONE, vsn: NONE }
    members.add(Object.assign(new MemberRecord(alive, ADDRESS, 0), { state }))
    members.nextToProbe(() => true)
  }
  const knowsOldest = () => [1, 2].map((port) => members.hasKnown({ address: ADDRESS, port }))
  for (let port = 1; port <= 128; port++) forget(port, port === 2 ? 'left' : 'dead')
  assert.deepEqual(knowsOldest(), [true, true])
  forget(129, 'dead')
  assert.deepEqual(knowsOldest(), [true, false])
  forget(130, 'dead')
  assert.deepEqual([knowsOldest(), [...members.former].length], [[false, false], 128])
})
