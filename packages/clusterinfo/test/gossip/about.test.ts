import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeAbout, encodeAbout, isSameNode, type NodeAbout } from '../../src/gossip/about.ts'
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

function isSame(one: Partial<NodeAbout>, other: Partial<NodeAbout>): boolean {
  return isSameNode(encodeAbout(aboutNode(one)), encodeAbout(aboutNode(other)))
}

void test('a restart is recognised by its identity, or without one by host name and ports', () => {
  assert.equal(isSame({ identity: 'a' }, { identity: 'a', hostname: 'renamed' }), true)
  assert.equal(isSame({ identity: 'a' }, { identity: 'b' }), false)
  assert.equal(isSame({}, { identity: 'a', startedAt: 5 }), true, 'upgraded')
  assert.equal(isSame({}, { hostname: 'staging' }), false)
  assert.equal(isSameNode(encodeAbout(aboutNode()), Buffer.from('worker')), false)
})
