// A write can be refused for lack of space although the volume has free blocks.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { errorCodeOf } from '@tsq/protocol/system-errors'

import type { DiskSpace, OpenMode } from '../../src/log/files.ts'
import { CHANNEL, DATA_PATH, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { FiniteDisk } from './finite-disk.ts'
import { systemError } from '../support/faulty-files.ts'

const MIB = 1024 * 1024

class RefusingDisk extends FiniteDisk {
  code: string | undefined
  reported: Partial<DiskSpace> = {}

  override space(): DiskSpace {
    return { ...super.space(), ...this.reported }
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    if (this.code !== undefined) throw systemError(this.code, 'write')
    return super.writev(descriptor, buffers)
  }
}

/** Refuses new files, and with `lacksBlocks` also the growth of existing ones, as XFS does. */
class QuotaDisk extends FiniteDisk {
  isExceeded = false
  lacksBlocks = false

  override open(file: string, mode: OpenMode): number {
    if (this.isExceeded && mode === 'append' && this.readWhole(file) === undefined)
      throw systemError('EDQUOT', 'open')
    return super.open(file, mode)
  }

  override writevAt(descriptor: number, buffers: readonly Uint8Array[], position: number): number {
    if (this.lacksBlocks) throw systemError('EDQUOT', 'write')
    return super.writevAt(descriptor, buffers, position)
  }
}

function keepsHistory(code: string, reported: Partial<DiskSpace>, bodyBytes = 10): boolean {
  const disk = new RefusingDisk(100 * MIB)
  const broker = withHistory(disk, 0)
  Object.assign(disk, { code, reported })
  return survivesRefusal(broker, code, bodyBytes)
}

function withHistory(disk: FiniteDisk, diskReserve: number): ManualBroker {
  const topics = [{ match: TOPIC, retain_for: '2h' }]
  const broker = new ManualBroker(disk, { topics, diskReserve })
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.channel('other', CHANNEL)
  broker.publish(TOPIC, 'history')
  broker.advance(200)
  for (const delivery of consumer.take()) consumer.finish(delivery)
  const { log } = broker.topic(TOPIC)
  log.seal()
  broker.pass(3_000)
  assert.ok(log.diskBytes > 0)
  return broker
}

function survivesRefusal(broker: ManualBroker, code: string, bodyBytes = 10): boolean {
  broker.publish('other', 'x'.repeat(bodyBytes))
  broker.pass(5_000)
  assert.equal(errorCodeOf(broker.failure()), code)
  return broker.topic(TOPIC).log.diskBytes > 0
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

test('a quota that refuses a new file deletes history only if it refuses blocks too', () => {
  for (const hasBallast of [false, true]) {
    for (const lacksBlocks of [false, true]) {
      const disk = new QuotaDisk(100 * MIB)
      const ballast = `${DATA_PATH}/.tsq-ballast`
      if (hasBallast) disk.replace(ballast, Buffer.alloc(0), true)
      const broker = withHistory(disk, MIB)
      Object.assign(disk, { isExceeded: true, lacksBlocks })
      assert.equal(survivesRefusal(broker, 'EDQUOT'), !(hasBallast && lacksBlocks))
      assert.equal(disk.readWhole(ballast)?.length, hasBallast ? 0 : undefined)
    }
  }
})

test('a quota that also refuses to truncate the failed write, as on btrfs, is still a quota', (t) => {
  const disk = new RefusingDisk(100 * MIB)
  const broker = withHistory(disk, 0)
  broker.publishAndRun('other', 'stored')
  disk.code = 'EDQUOT'
  t.mock.method(disk, 'truncate', () => {
    throw systemError('EDQUOT', 'ftruncate')
  })
  assert.match(broker.publishAndRun('other', 'refused'), /incomplete batch/)
  assert.equal(errorCodeOf(broker.failure()), 'EDQUOT')
})
