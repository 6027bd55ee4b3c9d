import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeAbout, encodeAbout } from '../../src/gossip/about.ts'
import { aboutNode } from '../support/gossiping-cluster.ts'

void test('what a node says about itself comes out as it went in', () => {
  const about = aboutNode({ topologyZone: 'zürich-1', startedAt: 1_798_000_000_000 })
  assert.deepEqual(decodeAbout(encodeAbout(about)), about)
})

void test('a later version may say more', () => {
  const about = aboutNode()
  assert.deepEqual(decodeAbout(Buffer.concat([encodeAbout(about), Buffer.from('more')])), about)
})

void test('members that are no nodes of ours are recognised', () => {
  const bytes = encodeAbout(aboutNode())
  for (let length = 0; length < bytes.length; length++) {
    assert.equal(decodeAbout(bytes.subarray(0, length)), undefined)
  }
  assert.equal(decodeAbout(Buffer.from('{"role":"worker"}')), undefined)
})

void test('names that are too long for a member are refused with their size', () => {
  const long = { hostname: 'h'.repeat(250), topologyZone: 'z'.repeat(250) }
  assert.throws(() => encodeAbout(aboutNode(long)), /too long in total: 529 bytes > 512/)
})
