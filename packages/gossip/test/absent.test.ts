import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { MemberState } from '@tsq/memberlist'

import { encodeMeta, type NodeMeta } from '../src/node-meta.ts'
import { absentNodes } from '../src/absent.ts'
import { aboutNode } from './gossiping-cluster.ts'

function member(state: MemberState, about: NodeMeta): Parameters<typeof absentNodes>[0][number] {
  return { state, incarnation: 3, meta: Buffer.from(encodeMeta(about)) }
}

void test('suspected and dead members are absent', () => {
  const members = (['alive', 'left', 'suspect', 'dead'] as const).map((state, i) =>
    member(state, aboutNode({ httpPort: i + 1 })),
  )
  assert.deepEqual(absentNodes(members, []), [
    { node: '10.0.0.1:3', state: 'suspect', incarnation: 3 },
    { node: '10.0.0.1:4', state: 'dead', incarnation: 3 },
  ])
})

for (const [what, tcpPort] of [
  ['nsqd', 4150],
  ['nsqlookupd, which is never listed', 0],
] as const) {
  void test(`a killed and restarted member is not absent: an ${what}`, () => {
    const before = aboutNode({ tcpPort, startedAt: 1 })
    const now = aboutNode({ tcpPort, startedAt: 2 })
    const members = [member('dead', before), member('alive', now)]
    const old = { isAlive: false, about: before }
    assert.deepEqual(absentNodes(members, [old, { isAlive: true, about: now }]), [])
    assert.equal(absentNodes(members, [old, { isAlive: false, about: now }]).length, 1)
  })
}
