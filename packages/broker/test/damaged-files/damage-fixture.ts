// A data path after a crash, with files large enough to damage at many offsets, and the data that must survive.

import assert from 'node:assert/strict'
import path from 'node:path'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import { bodiesOf, CHANNEL, ManualBroker, TOPIC } from '../support/broker.ts'
import { type Publish, type WrittenBatch, writeLog } from '../support/written-log.ts'

const OPTIONS = { maxBytesPerFile: 100_000 }
const FINISHED = 20
const DELAY_MS = 10_000
const LATER_MS = 30_000
const WAITING = 'waiting'

const pool = new ChunkPool(64 * 1024 * 1024)

export interface Sizes {
  readonly batches: number
  readonly messagesABatch: number
  readonly bodyBytes: number
}

/** Segments of more than 64 KiB. */
export const LARGE_SEGMENTS: Sizes = { batches: 60, messagesABatch: 4, bodyBytes: 1_000 }
/** A checkpoint of more than 64 KiB, since most messages are deferred. */
export const LARGE_CHECKPOINT: Sizes = { batches: 250, messagesABatch: 14, bodyBytes: 10 }

/** One file with other content than was written. */
export interface Damage {
  readonly file: string
  readonly content: Buffer
  /** The first byte that is wrong or missing. */
  readonly at: number
  readonly isCut: boolean
}

export class DamageFixture {
  /** All files but empty ones. */
  readonly names: readonly string[]
  readonly #files: MemoryFiles
  readonly #batches: readonly WrittenBatch[]
  /** What the busy channel has finished. */
  readonly #finished: ReadonlySet<string>
  readonly #wallMs: number
  readonly #lastEpoch: number

  constructor(sizes: Sizes) {
    const publishes = Array.from({ length: sizes.batches }, (_, i) => publishOf(i, sizes))
    const { files, batches } = writeLog(OPTIONS, publishes)
    const broker = new ManualBroker(files, OPTIONS)
    broker.topic('deleted')
    broker.delete('deleted')
    const reader = broker.subscribe(TOPIC, CHANNEL)
    broker.run()
    const received = reader.received.slice()
    for (const [i, { id }] of received.entries()) {
      if (i < FINISHED) broker.finish(TOPIC, CHANNEL, reader, id)
      else broker.channel(TOPIC, CHANNEL).requeue(reader, Buffer.from(id), 0, DELAY_MS)
    }
    broker.advance(2_000)
    this.#files = files.clone()
    this.names = this.#files.allFiles().filter((file) => this.content(file).length > 0)
    this.#batches = batches
    this.#finished = new Set(received.slice(0, FINISHED).map(({ body }) => body))
    this.#wallMs = broker.clock.wallMs()
    this.#lastEpoch = broker.lastEpoch
  }

  content(file: string): Buffer {
    return this.#files.readWhole(file)!
  }

  /** Checks that a broker starts, logs the damage, and loses only the damaged batches. */
  check(damage: Damage): void {
    const files = this.#files.clone()
    files.put(damage.file, damage.content)
    const clock = new ManualClock(this.#wallMs)
    const broker = new ManualBroker(files, OPTIONS, clock, undefined, pool)
    const left = files.allFiles()
    // A segment with no valid data is removed, with its index.
    const [stem] = damage.file.split('.log')
    const gone = this.names.filter((name) => !left.includes(name) && !name.startsWith(stem!))
    assert.deepEqual(gone, [], 'files were deleted')

    const readers = [WAITING, CHANNEL].map((name) => broker.subscribe(TOPIC, name))
    broker.run()
    broker.advance(LATER_MS)
    const hit = this.#batches.filter((batch) => isHit(batch, damage))
    const rest = this.#batches.filter((batch) => !hit.includes(batch))
    const bodies = rest.flatMap((batch) => batch.bodies)
    const notes = broker.notes.join('\n')
    const isCheckpointLost = notes.includes(`checkpoint of channel(${CHANNEL}) is damaged`)
    const owed = bodies.filter((body) => isCheckpointLost || !this.#finished.has(body))
    assert.deepEqual(bodiesOf(readers[0]!.received), bodies.toSorted())
    assert.deepEqual(bodiesOf(readers[1]!.received), owed.toSorted())
    this.#checkLogged(damage, hit, notes)
    assert.ok(broker.topic('new').own.epoch > this.#lastEpoch, 'an epoch is given again')
    for (const topic of broker.list()) topic.own.exit()
  }

  #checkLogged({ file, at, isCut }: Damage, hit: readonly WrittenBatch[], notes: string): void {
    const name = path.basename(file)
    if (name === `${CHANNEL}.channel`) assert.match(notes, /channel\(billing\) is damaged/)
    if (name === `${WAITING}.channel`) assert.match(notes, /channel\(waiting\) is damaged/)
    if (hit.length === 0) return
    // A log truncated between two batches is indistinguishable from one that was never longer.
    if (isCut && file === this.#batches.at(-1)!.file && hit[0]!.fromByte === at) return
    const ranges = [...notes.matchAll(/bytes (\d+)-(\d+) of (\S+)/g)].filter(
      ([, , , told]) => path.basename(told!) === name,
    )
    const isTold = ranges.some(([, from, to]) => Number(from) <= at && at <= Number(to))
    assert.ok(isTold, `nothing tells of byte ${at}: ${notes}`)
    // The loss of the data after the truncation is logged too.
    const end = hit.at(-1)!.toByte
    if (!isCut || file === this.#batches.at(-1)!.file) return
    assert.ok(
      ranges.some(([, , to]) => Number(to) === end),
      `nothing tells of bytes up to ${end}: ${notes}`,
    )
  }
}

function isHit({ file, fromByte, toByte }: WrittenBatch, damage: Damage): boolean {
  if (file !== damage.file || toByte <= damage.at) return false
  return damage.isCut || fromByte <= damage.at
}

function publishOf(batch: number, { messagesABatch, bodyBytes }: Sizes): Publish {
  return (broker) => {
    broker.channel(TOPIC, WAITING)
    if (batch % 10 === 9) return broker.publish(TOPIC, `${batch}, later`, DELAY_MS).bodies
    const bodies = Array.from(
      { length: messagesABatch },
      (_, i) => `${batch}.${i} ${'-'.repeat(bodyBytes)}`,
    )
    return broker.publishMany(TOPIC, bodies).bodies
  }
}
