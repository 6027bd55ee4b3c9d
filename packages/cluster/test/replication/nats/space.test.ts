import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, SILENT_LOGGER } from '@tsq/broker'

import { SpaceWatch } from '../../../src/replication/nats/space/space-watch.ts'
import type { BusHandler } from '../../../src/replication/transport.ts'

const MIB = 1024 * 1024

/** Three machines with disks of 256 MiB, whose reserve is 32 MiB. Sizes are in MiB. */
function setUp(limit = 1_000) {
  const clock = new ManualClock()
  const handlers: [string, BusHandler][] = []
  const unavailable = new Set<string>()
  const machine = (name: string) => {
    const disk = { free: 150, used: 80, leftFree: 0, discards: 0 }
    const watch = new SpaceWatch({
      node: name,
      clock,
      logger: SILENT_LOGGER,
      bus: {
        subscribe: (subject, handler) => void handlers.push([subject, handler]),
        publish: (to, body) => {
          for (const [subject, handler] of handlers)
            if (subject === to) handler(Buffer.from(body), () => {})
        },
      },
      disks: {
        volumeOf: () => ({ freeBytes: disk.free * MIB, totalBytes: 256 * MIB, isShared: true }),
        leaveFree: (bytes) => void (disk.leftFree = bytes / MIB),
      },
      monitored: () => [
        { name, limitBytes: limit * MIB, usedBytes: disk.used * MIB, storeFolder: '/nats' },
      ],
      makeRoom: () => void (disk.discards += 1),
      refresh: (onRead) => onRead(),
      unavailableServers: () => unavailable,
    })
    watch.start()
    return Object.assign(disk, { watch })
  }
  return { clock, unavailable, a: machine('a'), b: machine('b'), c: machine('c') }
}

test('a disk that fills stops the publishes of other nodes, and later their dead letters', () => {
  const { clock, a, c } = setUp()
  const refusedAt = (free: number): boolean[] => {
    c.free = free
    clock.advance(1_000)
    return [a.watch.refusal !== undefined, a.watch.deadLetterRefusal !== undefined]
  }
  assert.deepEqual(refusedAt(33), [false, false])
  assert.deepEqual(refusedAt(31), [true, false])
  assert.match(a.watch.refusal!, /server c has 31 MiB left on its disk/)
  assert.deepEqual(refusedAt(15), [true, true])
  assert.deepEqual(refusedAt(33), [true, false])
  assert.deepEqual(refusedAt(c.leftFree), [false, false])
})

test('backlogs may use the fullest server down to twice its reserve', () => {
  const { clock, a, c } = setUp()
  const spareAt = (free: number): number => {
    c.free = free
    clock.advance(1_000)
    return a.watch.spareBytes / MIB
  }
  assert.deepEqual([spareAt(100), spareAt(70), spareAt(40)], [36, 6, 4])
})

test('every node gives up data, a little at a time, only while publishes are refused', () => {
  const { clock, a, c } = setUp()
  const discardsAt = (free: number): number => {
    c.free = free
    for (let second = 0; second < 8; second++) clock.advance(1_000)
    return a.discards
  }
  assert.deepEqual([33, 31, 150].map(discardsAt), [0, 2, 2])
})

test('a burst is stopped between two polls, below max_file_store', () => {
  const { a, b } = setUp(160)
  while (a.watch.refusal === undefined && b.used < 160) {
    b.used += 1
    a.watch.appended(MIB)
  }
  assert.equal(b.used, 151)
  assert.match(a.watch.refusal!, /max_file_store/)
})

test('one disk that other data has filled does not stop the cluster, unless the quorum needs it', () => {
  const { clock, unavailable, a, c } = setUp()
  Object.assign(c, { free: 10, used: 12 })
  clock.advance(1_000)
  assert.equal(a.watch.refusal, undefined)
  unavailable.add('b')
  clock.advance(1_000)
  assert.match(a.watch.refusal!, /server c/)
})

test('a report outlasts a restart of its node, but not its removal', () => {
  const { clock, a, c } = setUp()
  c.free = 30
  clock.advance(1_000)
  c.watch.stop()
  clock.advance(60_000)
  assert.notEqual(a.watch.refusal, undefined)
  clock.advance(62_000)
  assert.equal(a.watch.refusal, undefined)
})
