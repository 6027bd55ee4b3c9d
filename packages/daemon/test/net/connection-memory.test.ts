import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ConnectionMemory, type MemoryHolder } from '../../src/net/connection-memory.ts'

class Holder implements MemoryHolder {
  heldBytes = 0
  isClosed = false

  closeForMemory(): void {
    this.isClosed = true
  }
}

function holders(memory: ConnectionMemory, ...bytes: number[]): Holder[] {
  return bytes.map((held) => {
    const holder = new Holder()
    memory.set(holder, held)
    return holder
  })
}

test('no connection is closed up to the limit', () => {
  const memory = new ConnectionMemory(100)
  const all = holders(memory, 40, 60)
  assert.equal(memory.heldBytes, 100)
  assert.ok(all.every(({ isClosed }) => !isClosed))
})

test('above the limit the largest holder is closed, not the newest', () => {
  const memory = new ConnectionMemory(100)
  const [small, large, last] = holders(memory, 10, 80, 20)
  assert.deepEqual([small!.isClosed, large!.isClosed, last!.isClosed], [false, true, false])
  assert.equal(memory.heldBytes, 30)
})

test('on a tie the oldest holder is closed', () => {
  const memory = new ConnectionMemory(100)
  const [first, second, third] = holders(memory, 40, 40, 40)
  assert.deepEqual([first!.isClosed, second!.isClosed, third!.isClosed], [true, false, false])
})

test('released bytes no longer count', () => {
  const memory = new ConnectionMemory(100)
  const [first] = holders(memory, 90)
  memory.set(first!, 0)
  const [second] = holders(memory, 90)
  assert.deepEqual([first!.isClosed, second!.isClosed], [false, false])
  assert.equal(memory.heldBytes, 90)
})

test('a buffer that many connections hold counts once, until the last has sent it', () => {
  const memory = new ConnectionMemory(100)
  const message = new Uint8Array(60)
  const all = Array.from({ length: 10 }, () => new Holder())
  for (const holder of all) memory.set(holder, 61, [message])
  assert.equal(memory.heldBytes, 70)
  assert.ok(all.every(({ isClosed }) => !isClosed))
  for (const holder of all.slice(1)) memory.set(holder, 0)
  assert.equal(memory.heldBytes, 61)
  memory.set(all[0]!, 20, [message.subarray(40)])
  assert.equal(memory.heldBytes, 20)
  memory.set(all[0]!, 0)
  assert.equal(memory.heldBytes, 0)
})

test('a connection with memory of its own is closed before those that share more', () => {
  const memory = new ConnectionMemory(100)
  const message = new Uint8Array(60)
  const sharing = [new Holder(), new Holder(), new Holder()]
  for (const holder of sharing) memory.set(holder, 60, [message])
  const [own] = holders(memory, 50)
  assert.deepEqual([own!.isClosed, sharing.some(({ isClosed }) => isClosed)], [true, false])
  assert.equal(memory.heldBytes, 60)
})
