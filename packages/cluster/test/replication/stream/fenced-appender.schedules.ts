// Two writers compete for one stream over a network that delays, loses and repeats. In every schedule, the second must read all
// that was acknowledged to the first.
// Run: node packages/cluster/dist/test/replication/stream/fenced-appender.schedules.js [schedules] [first seed]

import assert from 'node:assert/strict'

import { ManualClock } from '@tsq/broker'
import { longRunSeed, parseNumber, Random } from '@tsq/testing'
import { HeldMessages } from '@tsq/testing/simulation'

import { FencedAppender, StreamLost } from '../../../src/replication/stream/fenced-appender.ts'
import type { RecordStream } from '../../../src/replication/stream/replica-streams.ts'
import { ENTRY, RecordBuffer } from '../../../src/replication/record/record.ts'

const RECORDS = 4
const MAX_STEPS = 60
const SETTLED = Promise.resolve()

export function recordOf(writer: string, number: number): Buffer {
  const buffer = new RecordBuffer(64)
  buffer.add(ENTRY.batch, number, [], false)
  return Buffer.from(buffer.finish(1, Buffer.from(writer.padEnd(8))))
}

const OWN = Array.from({ length: RECORDS }, (_, number) => recordOf('owner', number))
const TAKEOVER = recordOf('claimer', 0)

/** A stream whose requests and responses are delivered by the schedule. */
class SimulatedStream {
  readonly records: Buffer[] = []
  readonly #inTransit = new HeldMessages()
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  /** One writer's connection. */
  readonly connection: RecordStream = {
    append: (record, last) =>
      this.#request(() => {
        if (this.records.length !== last) return undefined
        this.records.push(record as Buffer)
        return this.records.length
      }),
    firstFrom: (number) =>
      this.#request(() => {
        const record = this.records[number - 1]
        return record && { number, record }
      }),
    reconnect: () => undefined,
  }

  #request<T>(serve: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const roll = this.#random.next()
      if (roll < 0.1) return
      if (roll < 0.15) {
        this.#inTransit.send(() => reject(new Error('no responders')))
        return
      }
      this.#inTransit.send(() => {
        const response = serve()
        // The response may be lost, or late.
        if (roll < 0.8) this.#inTransit.send(() => resolve(response))
      })
    })
  }

  get isIdle(): boolean {
    return this.#inTransit.count === 0
  }

  /** Delivers one request or response, in any order. */
  step(): void {
    const at = this.#random.between(0, this.#inTransit.count - 1)
    this.#inTransit.deliver(at)
  }
}

/** Runs everything that needs neither the network nor the clock. */
export async function breathe(): Promise<void> {
  for (let i = 0; i < 12; i++) await SETTLED
}

export async function play(seed: number): Promise<'taken' | 'kept'> {
  const random = new Random(seed)
  const clock = new ManualClock()
  const stream = new SimulatedStream(random)
  const acknowledged: Buffer[] = []
  let isLost = false
  const own = async (): Promise<void> => {
    const appender = new FencedAppender(stream.connection, clock, 0)
    for (const record of OWN) {
      await appender.write(record)
      acknowledged.push(record)
    }
  }
  own().catch((error: unknown) => {
    assert.ok(error instanceof StreamLost)
    isLost = true
  })
  const takeAt = random.between(1, MAX_STEPS)
  let taken = 0
  for (let step = 0; step < MAX_STEPS; step++) {
    await breathe()
    if (step === takeAt) {
      // It saw the last record earlier, so its claim succeeds only if none was appended since.
      const seen = Math.max(stream.records.length - random.between(0, 1), 0)
      if (stream.records.length === seen) taken = stream.records.push(TAKEOVER)
    }
    if (stream.isIdle || random.chance(0.2)) clock.advance(random.between(100, 3_000))
    else stream.step()
  }
  await breathe()
  const written = stream.records.filter((record) => record !== TAKEOVER)
  for (const [at, record] of written.entries()) {
    assert.equal(record, OWN[at], `seed ${seed}: doubled or out of order`)
  }
  const read = taken === 0 ? stream.records : stream.records.slice(0, taken - 1)
  for (const record of acknowledged) {
    assert.ok(
      read.includes(record),
      `seed ${seed}: acknowledged, and the next owner does not read it`,
    )
  }
  if (taken > 0)
    assert.equal(stream.records.length, taken, `seed ${seed}: written after the takeover`)
  assert.ok(!isLost || taken > 0, `seed ${seed}: given up without need`)
  return taken > 0 ? 'taken' : 'kept'
}

if (process.argv[1] === import.meta.filename) {
  const schedules = parseNumber(process.argv[2] ?? 1_000_000)
  const first = parseNumber(process.argv[3] ?? longRunSeed())
  const outcomes = { taken: 0, kept: 0 }
  for (let i = 0; i < schedules; i++) outcomes[await play(first + i)] += 1
  console.log(JSON.stringify({ first, ...outcomes }))
}
