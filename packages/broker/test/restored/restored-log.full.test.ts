import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MESSAGE_BODY_OFFSET, writeMessageHeader } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { RestoredLog } from '../../src/restored/restored-log.ts'
import { TimeSlicer } from '../../src/time/time-slicer.ts'
import { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import {
  BATCH_HEADER_BYTES,
  emptyBatchHeader,
  readBatchHeader,
  writeBatchHeader,
} from '../../src/log/batch.ts'
import { draftContext } from '../../src/log/draft-log.ts'
import { Holes } from '../../src/log/holes.ts'
import { recoverSegments } from '../../src/log/disk/recovery.ts'
import { BatchScanner } from '../../src/log/reading/scan.ts'
import { TickingClock } from '../support/ticking-clock.ts'

const FOLDER = '/log'

function clockOf(): TickingClock {
  const clock = new TickingClock()
  clock.msPerRead = 1
  clock.soon = (run): void => queueMicrotask(run)
  return clock
}

/** The messages `from`…`to`, exclusive. The sequence number determines whether a message is deferred. */
function batchOf(from: number, to: number): Buffer {
  const frames: Buffer[] = []
  for (let sequence = from; sequence < to; sequence++) {
    const frame = Buffer.alloc(MESSAGE_BODY_OFFSET + 1 + (sequence % 50), sequence)
    writeMessageHeader(frame, 0, 1 + (sequence % 50), { high: 1, low: sequence }, 7, sequence)
    frames.push(frame)
  }
  const content = Buffer.concat(frames)
  const batch = Buffer.concat([Buffer.alloc(BATCH_HEADER_BYTES), content])
  const batched = { firstSequence: from, count: to - from, dueMs: dueOf(from), hasHeaders: false }
  writeBatchHeader(batch, 0, content, batched, 0)
  return batch
}

function dueOf(sequence: number): number {
  return Math.floor(sequence / 10) % 7 === 3 ? 1_000_000 : 0
}

class RestoreFixture {
  readonly files = new MemoryFiles({ soon: (run) => queueMicrotask(run) })
  readonly clock = clockOf()
  readonly expected = new Set<number>()
  readonly log: RestoredLog

  constructor(maxBytesPerFile: number) {
    this.log = new RestoredLog(
      FOLDER,
      draftContext({ files: this.files, clock: this.clock, maxBytesPerFile }),
    )
  }

  /** Adds the messages in batches that end where the kind of message changes. */
  add(from: number, to: number): void {
    for (let at = from; at < to;) {
      const end = Math.min(to, (Math.floor(at / 10) + 1) * 10)
      const batch = batchOf(at, end)
      const header = emptyBatchHeader()
      readBatchHeader(batch, 0, header)
      this.log.add(batch, header)
      for (; at < end; at++) this.expected.add(at)
    }
  }

  async join(): Promise<void> {
    await this.log.join(new TimeSlicer(this.clock, new AbortController().signal))
  }

  /** The messages of a log opened on the folder. */
  check(): void {
    const holes = new Holes()
    const { segments, notes } = recoverSegments(this.files, FOLDER, holes)
    assert.deepEqual(notes, [])
    const found: number[] = []
    for (const segment of segments) {
      const descriptor = this.files.open(segment.file, 'read')
      const scanner = new BatchScanner(this.files, descriptor, { checkFrames: true })
      while (scanner.next()) {
        const { firstSequence, count, dueMs } = scanner.header
        const end = firstSequence + count
        assert.deepEqual(scanner.frames(), batchOf(firstSequence, end).subarray(BATCH_HEADER_BYTES))
        assert.equal(dueMs, dueOf(firstSequence))
        for (let sequence = firstSequence; sequence < end; sequence++) found.push(sequence)
      }
      assert.ok(scanner.isUnbroken, 'headers add up')
      this.files.close(descriptor)
    }
    const expected = [...this.expected].toSorted((a, b) => a - b)
    assert.equal(found.join(), expected.join())
    const first = expected[0] ?? 1
    const end = (expected.at(-1) ?? 0) + 1
    assert.equal(holes.countIn(first, end), end - first - expected.length)
    assert.equal(this.files.openCount, 0)
  }
}

test('batches that arrive in order form the log directly', async () => {
  const fixture = new RestoreFixture(10_000)
  fixture.add(5, 400)
  fixture.add(500, 1_000)
  await fixture.join()
  fixture.check()
})

test('copies of older messages are merged in order, without duplicates', async () => {
  const fixture = new RestoreFixture(2_000)
  fixture.add(1_000, 1_200)
  fixture.add(3, 15)
  fixture.add(1_200, 1_300)
  fixture.add(12, 40)
  fixture.add(1_150, 1_320)
  fixture.add(900, 1_003)
  await fixture.join()
  fixture.check()
})

for (const seed of [1, 2, 3, SEED + 3]) {
  test(`any batches in any order yield a log with each message once (seed ${seed})`, async () => {
    const random = new Random(seed)
    for (let round = 0; round < 100; round++) {
      const fixture = new RestoreFixture(random.pick([1_000, 10_000, 1_000_000]))
      const range = random.pick([100, 1_000, 5_000])
      let at = random.below(range)
      for (let i = random.below(60); i > 0; i--) {
        if (random.chance(0.3)) at = random.below(range)
        const end = at + random.between(1, 50)
        fixture.add(at + 1, end + 1)
        at = end + (random.chance(0.3) ? random.below(40) : 0)
        if (random.chance(0.2)) fixture.log.write()
        if (fixture.log.isScattered || random.chance(0.03)) await fixture.join()
      }
      await fixture.join()
      try {
        fixture.check()
      } catch (error) {
        throw new Error(`round ${round}: ${(error as Error).message}`, { cause: error })
      }
    }
  })
}
