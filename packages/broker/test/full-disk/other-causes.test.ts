// A write can be refused for lack of space although the volume has free blocks.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { DiskSpace } from '../../src/log/files.ts'
import { CHANNEL, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { FiniteDisk } from './finite-disk.ts'

const MIB = 1024 * 1024

class RefusingDisk extends FiniteDisk {
  code: string | undefined
  reported: Partial<DiskSpace> = {}

  override space(): DiskSpace {
    return { ...super.space(), ...this.reported }
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    if (this.code !== undefined) throw Object.assign(new Error(this.code), { code: this.code })
    return super.writev(descriptor, buffers)
  }
}

function keepsHistory(code: string, reported: Partial<DiskSpace>, bodyBytes = 10): boolean {
  const disk = new RefusingDisk(100 * MIB)
  const topics = [{ match: TOPIC, retain_for: '2h' }]
  const broker = new ManualBroker(disk, { topics, diskReserve: 0 })
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.channel('other', CHANNEL)
  broker.publish(TOPIC, 'history')
  broker.advance(200)
  for (const delivery of consumer.take()) consumer.finish(delivery)
  const { log } = broker.topic(TOPIC)
  log.seal()
  broker.pass(3_000)
  assert.ok(log.diskBytes > 0)
  Object.assign(disk, { code, reported })
  broker.publish('other', 'x'.repeat(bodyBytes))
  broker.pass(5_000)
  assert.equal(broker.failure()?.message, code)
  return log.diskBytes > 0
}

test('ENOSPC deletes no history while the volume has free blocks', () => {
  assert.equal(keepsHistory('ENOSPC', {}), true)
  assert.equal(keepsHistory('ENOSPC', { freeBytes: 1.5 * MIB }), true)
})

test('history is deleted if the write does not fit into the free space, or exceeds a quota', () => {
  assert.equal(keepsHistory('ENOSPC', { freeBytes: 200_000 }), false)
  assert.equal(keepsHistory('ENOSPC', { freeBytes: 1.5 * MIB }, MIB), false)
  assert.equal(keepsHistory('ENOSPC', { freeBytes: 0, writableBytes: 5 * MIB }), false)
  assert.equal(keepsHistory('EDQUOT', {}), false)
})
