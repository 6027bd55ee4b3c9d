import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { PADDING_BYTE } from '../../../src/log/disk/padding.ts'
import { inputOutput, noSpace } from '../../support/faulty-files.ts'
import { LonePublisher, STREAK } from '../../support/lone-publisher.ts'
import { CHANNEL, drain, ManualBroker, TOPIC } from '../../support/manual-broker.ts'
import { replicator } from '../../support/null-replicator.ts'
import type { RecordingFiles } from '../../support/recording-files.ts'

const STEP_BYTES = 64 * 1024

function padded(options = {}): LonePublisher {
  const lone = new LonePublisher(options)
  lone.publish(STREAK)
  assert.ok(lone.excessBytes.at(-1)! > 0)
  return lone
}

/** What a broker that starts on these files delivers, and what it reports other than the crash. */
function reopen(files: RecordingFiles): { bodies: string[]; notes: string[] } {
  const broker = new ManualBroker(files, { ackAfter: 'fsync' })
  const bodies = drain(broker, TOPIC, CHANNEL).map(({ body }) => body)
  return { bodies, notes: broker.notes.filter((note) => !note.includes('unclean shutdown')) }
}

function overwrite(files: RecordingFiles, file: string, at: number, bytes: Buffer): void {
  files.writevAt(files.open(file, 'update'), [bytes], at)
}

/** Publishes and commits a message, but leaves its sync in progress. */
function beginSync({ broker }: LonePublisher, body: string): void {
  broker.publish(TOPIC, body)
  broker.turn.run()
}

test('a lone publisher’s writes change the size of the file only once in a step', () => {
  const lone = padded()
  const sizes = new Set<number>()
  for (let i = 0; i < 100; i++) {
    lone.publish(1, 1_000)
    sizes.add(lone.files.readWhole(lone.segmentFiles[0]!)!.length)
    assert.ok(lone.excessBytes[0]! <= STEP_BYTES + 1_100)
  }
  assert.equal(sizes.size, 2)
})

test('no other log is padded', () => {
  const loads: Record<string, (lone: LonePublisher) => void> = {
    'large writes': (lone) => lone.publish(1, 5_000),
    'occasional writes': (lone) => {
      lone.publish(1)
      lone.broker.advance(150)
    },
    'writes during a sync': (lone) => {
      beginSync(lone, 'one')
      lone.publish(1)
    },
    'several batches in a write': (lone) => {
      lone.broker.publish(TOPIC, 'deferred', 1_000)
      lone.publish(1)
    },
  }
  const check = (name: string, lone: LonePublisher, load = loads[name]!): void => {
    for (let i = 0; i < STREAK; i++) {
      load(lone)
      assert.deepEqual(lone.excessBytes, [0], name)
    }
  }
  for (const name of Object.keys(loads)) check(name, new LonePublisher())
  check('unsynced', new LonePublisher({ ackAfter: 'write' }), (lone) => lone.publish(1))
  check('replicated', new LonePublisher({}, replicator), (lone) => lone.publish(1))
})

test('padding is removed from an idle log, and at a shutdown', async () => {
  const lone = padded()
  lone.broker.advance(2_000)
  assert.deepEqual(lone.excessBytes, [0])
  lone.publish(STREAK)
  assert.notDeepEqual(lone.excessBytes, [0])
  await lone.broker.close()
  assert.notEqual(lone.files.readWhole(lone.segmentFiles[0]!)!.at(-1), PADDING_BYTE)
  assert.deepEqual(reopen(lone.files), { bodies: lone.acknowledged, notes: [] })
})

test('a publisher that works in bursts keeps its padding between them', () => {
  const lone = padded()
  for (let i = 0; i < 10; i++) {
    lone.broker.advance(900)
    assert.ok(lone.excessBytes[0]! > 0)
    lone.publish(5)
  }
  lone.broker.advance(2_000)
  assert.deepEqual(lone.excessBytes, [0])
})

test('large and concurrent writes go into the padding, and then past it', () => {
  const lone = padded()
  for (let i = 0; i < 300; i++) {
    // Each is a batch of its own, and there are more than one system call takes.
    lone.broker.publish(TOPIC, `deferred ${i}`, 1_000 + i)
  }
  lone.publish(3, 30_000)
  assert.deepEqual(lone.excessBytes, [0])
  const { bodies, notes } = reopen(lone.files.afterKill())
  assert.deepEqual([bodies.length, notes], [STREAK + 303, []])
})

test('a full segment has no padding left, and a sealed one loses it', (t) => {
  const lone = padded({ maxBytesPerFile: 20_000 })
  const truncate = t.mock.method(lone.files, 'truncate')
  lone.publish(200)
  assert.equal(truncate.mock.callCount(), 0)
  lone.broker.topic(TOPIC).own.log.seal()
  assert.deepEqual(lone.excessBytes, [0, 0, 0])
})

test('a file is not truncated during its sync, for which that would wait', () => {
  const lone = padded()
  beginSync(lone, 'last')
  lone.broker.topic(TOPIC).own.log.seal()
  assert.notDeepEqual(lone.excessBytes, [0])
  lone.broker.run()
  assert.deepEqual(lone.excessBytes, [0])
})

test('after a kill or a power cut, padding is removed without a report', () => {
  const lone = padded()
  // A message may end like padding.
  const last = 'last'.padEnd(5_000, String.fromCharCode(PADDING_BYTE))
  assert.equal(lone.broker.publishAndRun(TOPIC, last), 'acknowledged')
  const [file] = lone.segmentFiles
  for (const files of [lone.files.afterKill(), lone.files.afterPowerCut(new Random(1), true)]) {
    assert.deepEqual(reopen(files), { bodies: [...lone.acknowledged, last], notes: [] })
    const excess = lone.files.readWhole(file!)!.length - files.readWhole(file!)!.length
    assert.deepEqual([excess], lone.excessBytes)
  }
})

test('padding that a crash left in a sealed segment is no damage, unless messages are missing', () => {
  const lone = padded()
  beginSync(lone, 'before')
  lone.broker.topic(TOPIC).own.log.seal()
  beginSync(lone, 'after')
  const [file] = lone.segmentFiles
  const { bytes } = lone.broker.topic(TOPIC).own.log.segments!.list[0]!
  const whole = lone.files.afterKill()
  assert.deepEqual(reopen(whole), { bodies: [...lone.acknowledged, 'before', 'after'], notes: [] })
  assert.equal(whole.readWhole(file!)!.length, bytes)

  const lossy = lone.files.afterKill()
  const batchBytes = 40 + 34 + 'before'.length
  overwrite(lossy, file!, bytes - batchBytes, Buffer.alloc(batchBytes, PADDING_BYTE))
  assert.match(reopen(lossy).notes.join(), /skipped damaged data/)
})

test('zeros or a torn batch before the padding are reported', () => {
  const lone = padded()
  const [file] = lone.segmentFiles
  const { bytes } = lone.broker.topic(TOPIC).own.log.segments!.list[0]!
  for (const filler of [0, PADDING_BYTE]) {
    const files = lone.files.afterKill()
    overwrite(files, file!, bytes - 10, Buffer.alloc(10, filler))
    const { bodies, notes } = reopen(files)
    assert.deepEqual(bodies, lone.acknowledged.slice(0, -1))
    assert.match(notes.join(), /truncated an incomplete write/)
  }
})

test('whichever blocks of unsynced writes reach the padding, nothing acknowledged is lost', () => {
  const lone = padded()
  const unsynced = ['a', 'b', 'c'].map((letter) => letter.repeat(1_200))
  const outcomes = new Set<string>()
  const random = new Random(1)
  for (const [i, next] of unsynced.entries()) {
    beginSync(lone, next)
    for (let cut = 0; cut < 30; cut++) {
      const { bodies, notes } = reopen(lone.files.afterPowerCut(random, true))
      assert.deepEqual(bodies.slice(0, STREAK), lone.acknowledged)
      const rest = bodies.slice(STREAK)
      assert.ok(rest.every((body) => unsynced.includes(body)))
      // A single batch can only be a torn tail.
      if (i === 0) assert.doesNotMatch(notes.join(), /skipped|lost/)
      outcomes.add(rest.map((body) => body[0]).join(''))
    }
  }
  assert.ok(
    ['', 'a', 'bc', 'abc'].every((one) => outcomes.has(one)),
    [...outcomes].join(),
  )
})

test('a disk without room for padding fails no publish, and gets back what was written', (t) => {
  const lone = new LonePublisher()
  const writevAt = lone.files.writevAt.bind(lone.files)
  const { mock } = t.mock.method(
    lone.files,
    'writevAt',
    (descriptor: number, [bytes]: readonly Uint8Array[], position: number) => {
      if (bytes!.length < STEP_BYTES) throw noSpace()
      return writevAt(descriptor, [bytes!.subarray(0, 1_000)], position)
    },
  )
  lone.publish(STREAK)
  assert.equal(mock.callCount(), 2, 'it is not tried again at once')
  assert.deepEqual([lone.excessBytes, lone.broker.notes], [[0], []])
  assert.deepEqual(reopen(lone.files.afterKill()), { bodies: lone.acknowledged, notes: [] })
})

test('a failed write into the padding leaves nothing behind', (t) => {
  for (const failure of [noSpace, inputOutput]) {
    const lone = padded()
    const writevAt = lone.files.writevAt.bind(lone.files)
    const { mock } = t.mock.method(
      lone.files,
      'writevAt',
      (...args: Parameters<typeof writevAt>) => {
        writevAt(...args)
        throw failure()
      },
    )
    assert.match(lone.broker.publishAndRun(TOPIC, 'refused'), /ENOSPC|EIO/)
    mock.restore()
    assert.deepEqual(lone.excessBytes, [0])
    lone.broker.advance(1_000)
    lone.publish(STREAK)
    assert.ok(lone.excessBytes.at(-1)! > 0)
    assert.deepEqual(reopen(lone.files.afterKill()), { bodies: lone.acknowledged, notes: [] })
  }
})

test('padding that cannot be removed is overwritten, not appended to', (t) => {
  const lone = padded()
  t.mock.method(lone.files, 'truncate', () => {
    throw inputOutput()
  })
  lone.broker.advance(2_000)
  lone.publish(1)
  assert.deepEqual(reopen(lone.files.afterKill()), { bodies: lone.acknowledged, notes: [] })
})

test('padding survives the closing of descriptors for other topics', () => {
  const lone = padded({ maxOpenFiles: 8 })
  for (let i = 0; i < 20; i++) lone.broker.publishAndRun(`other-${i}`, 'x')
  lone.publish(5)
  assert.deepEqual(reopen(lone.files.afterKill()), { bodies: lone.acknowledged, notes: [] })
})
