// A data path after a crash, with files large enough to damage at many offsets, and the data that must survive.

import assert from 'node:assert/strict'
import path from 'node:path'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import { bodiesOf, CHANNEL, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { type Publish, type WrittenBatch, writeLog } from '../support/written-log.ts'

const OPTIONS = { maxBytesPerFile: 100_000 }
const FINISHED = 20
const DELAY_MS = 10_000
const DRAIN_MS = 30_000
const WAITING = 'waiting'

const pool = new ChunkPool(64 * 1024 * 1024)

export interface Sizes {
  readonly batches: number
  readonly messagesPerBatch: number
  readonly bodyBytes: number
}

/** Segments of more than 64 KiB. */
export const LARGE_SEGMENTS: Sizes = { batches: 60, messagesPerBatch: 4, bodyBytes: 1_000 }
/** A checkpoint of more than 64 KiB, since most messages are deferred. */
export const LARGE_CHECKPOINT: Sizes = { batches: 250, messagesPerBatch: 14, bodyBytes: 10 }

/** The corrupted content of one file. */
export interface Damage {
  readonly file: string
  readonly content: Buffer
  /** The first byte that is wrong or missing. */
  readonly at: number
  readonly isTruncated: boolean
}

export class DamageFixture {
  /** The non-empty files. */
  readonly names: readonly string[]
  readonly #files: MemoryFiles
  readonly #batches: readonly WrittenBatch[]
  /** The bodies that `CHANNEL` has finished. */
  readonly #finished: ReadonlySet<string>
  readonly #wallMs: number
  readonly #lastEpoch: number

  constructor(sizes: Sizes) {
    const publishes = Array.from({ length: sizes.batches }, (_, i) => publishOf(i, sizes))
    const { files, batches } = writeLog(OPTIONS, publishes)
    const broker = new ManualBroker(files, OPTIONS)
    broker.topic('deleted')
    broker.delete('deleted')
    const consumer = broker.subscribe(TOPIC, CHANNEL)
    broker.run()
    const received = consumer.deliveries.slice()
    for (const [i, { id }] of received.entries()) {
      if (i < FINISHED) consumer.finish({ id })
      else consumer.requeue({ id }, DELAY_MS)
    }
    broker.advance(2_000)
    this.#files = files.clone()
    this.names = this.#files.allFiles().filter((file) => this.content(file).length > 0)
    this.#batches = batches
    this.#finished = new Set(received.slice(0, FINISHED).map(({ body }) => body))
    this.#wallMs = broker.clock.wallMs()
    this.#lastEpoch = broker.replicated.lastEpoch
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
    const deleted = this.names.filter((name) => !left.includes(name) && !name.startsWith(stem!))
    assert.deepEqual(deleted, [], 'files were deleted')

    const consumers = [WAITING, CHANNEL].map((name) => broker.subscribe(TOPIC, name))
    broker.run()
    broker.advance(DRAIN_MS)
    const affected = this.#batches.filter((batch) => isAffected(batch, damage))
    const rest = this.#batches.filter((batch) => !affected.includes(batch))
    const bodies = rest.flatMap((batch) => batch.bodies)
    const notes = broker.notes.join('\n')
    const isCheckpointLost = notes.includes(`checkpoint of channel(${CHANNEL}) is damaged`)
    const pending = bodies.filter((body) => isCheckpointLost || !this.#finished.has(body))
    assert.deepEqual(bodiesOf(consumers[0]!.deliveries), bodies.toSorted())
    assert.deepEqual(bodiesOf(consumers[1]!.deliveries), pending.toSorted())
    this.#checkLogged(damage, affected, notes)
    assert.ok(broker.topic('new').own.epoch > this.#lastEpoch, 'an epoch was reused')
    for (const topic of broker.list()) topic.own.exit()
  }

  #checkLogged(
    { file, at, isTruncated }: Damage,
    affected: readonly WrittenBatch[],
    notes: string,
  ): void {
    const name = path.basename(file)
    if (name === `${CHANNEL}.channel`) assert.match(notes, /channel\(billing\) is damaged/)
    if (name === `${WAITING}.channel`) assert.match(notes, /channel\(waiting\) is damaged/)
    if (affected.length === 0) return
    // A log truncated between two batches is indistinguishable from one that was never longer.
    if (isTruncated && file === this.#batches.at(-1)!.file && affected[0]!.fromByte === at) return
    const ranges = [...notes.matchAll(/bytes (\d+)-(\d+) of (\S+)/g)].filter(
      ([, , , logged]) => path.basename(logged!) === name,
    )
    const isLogged = ranges.some(([, from, to]) => Number(from) <= at && at <= Number(to))
    assert.ok(isLogged, `no warning covers byte ${at}: ${notes}`)
    // The loss of the data after the truncation is logged too.
    const end = affected.at(-1)!.toByte
    if (!isTruncated || file === this.#batches.at(-1)!.file) return
    assert.ok(
      ranges.some(([, , to]) => Number(to) === end),
      `no warning covers bytes up to ${end}: ${notes}`,
    )
  }
}

function isAffected({ file, fromByte, toByte }: WrittenBatch, damage: Damage): boolean {
  if (file !== damage.file || toByte <= damage.at) return false
  return damage.isTruncated || fromByte <= damage.at
}

function publishOf(batch: number, { messagesPerBatch, bodyBytes }: Sizes): Publish {
  return (broker) => {
    broker.channel(TOPIC, WAITING)
    if (batch % 10 === 9) return broker.publish(TOPIC, `${batch}, later`, DELAY_MS).bodies
    const bodies = Array.from(
      { length: messagesPerBatch },
      (_, i) => `${batch}.${i} ${'-'.repeat(bodyBytes)}`,
    )
    return broker.publishMany(TOPIC, bodies).bodies
  }
}
