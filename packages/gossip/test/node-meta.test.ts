import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeMeta, encodeMeta, isSameNode, type NodeMeta } from '../src/node-meta.ts'
import { aboutNode } from './gossiping-cluster.ts'

void test('metadata round-trips', () => {
  const about = aboutNode({ topologyZone: 'zürich-1', startedAt: 1_798_000_000_000 })
  assert.deepEqual(decodeMeta(encodeMeta(about)), about)
})

void test('fields added by later versions are ignored', () => {
  const about = aboutNode()
  assert.deepEqual(decodeMeta(Buffer.concat([encodeMeta(about), Buffer.from('more')])), about)
})

void test('members that are not tsq nodes are recognised', () => {
  const bytes = encodeMeta(aboutNode())
  for (let length = 0; length < bytes.length; length++) {
    assert.equal(decodeMeta(bytes.subarray(0, length)), undefined)
  }
  assert.equal(decodeMeta(Buffer.from('{"role":"worker"}')), undefined)
})

void test('names that are too long for a member are refused with their size', () => {
  const long = { hostname: 'h'.repeat(250), topologyZone: 'z'.repeat(250) }
  assert.throws(() => encodeMeta(aboutNode(long)), /too long in total: 529 bytes > 512/)
})

function isSame(one: Partial<NodeMeta>, other: Partial<NodeMeta>): boolean {
  return isSameNode(encodeMeta(aboutNode(one)), encodeMeta(aboutNode(other)))
}

void test('a restart is recognised by its identity, or without one by host name and ports', () => {
  assert.equal(isSame({ identity: 'a' }, { identity: 'a', hostname: 'renamed' }), true)
  assert.equal(isSame({ identity: 'a' }, { identity: 'b' }), false)
  assert.equal(isSame({}, { identity: 'a', startedAt: 5 }), true, 'upgraded')
  assert.equal(isSame({}, { hostname: 'staging' }), false)
  assert.equal(isSameNode(encodeMeta(aboutNode()), Buffer.from('worker')), false)
})
