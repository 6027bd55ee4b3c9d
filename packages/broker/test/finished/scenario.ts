// The model of `keep_finished`. Jobs with a few reused ids end in every way, in the middle of turns,
// checkpoints and compactions. The records must equal the model's, and at random changes of a file
// the power is cut: no job may then be both gone and unrecorded, or recorded as completed in error.

import assert from 'node:assert/strict'

import { Random } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import type { Consumer, Delivery } from '../support/consumer.ts'
import { DATA_PATH, ManualBroker } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import type { Fate } from '../support/stored-nodes.ts'
import { C, findIn, RECORDS, recordsIn } from './reading.ts'

const STEPS = 80
const IDS = 8
/** A publish has been synced after this time. */
const SYNCED_MS = 5_000
const DELAY_MS = 3_000
const CUT_CHANCE = 0.05
const CUTS: Readonly<Record<string, (file: string) => Fate>> = {
  'a kill': () => 'written',
  'a cut that loses everything unsynced': () => 'lost',
  'a cut that loses the records': (file) => (isRecordSegment(file) ? 'lost' : 'written'),
  'a cut that keeps only the records': (file) => (file.includes('_finished') ? 'written' : 'lost'),
}
const pool = new ChunkPool(64 * 1024 * 1024)

interface Job {
  readonly id: string
  readonly name: string
  readonly addedMs: number
  readonly mayExpire: boolean
  attempts: number
  ending?: string
  /** Of its last delivery. A restart forgets one that has failed. */
  worker?: string | undefined
}

export async function runRecordsModel(seed: number): Promise<void> {
  await new Scenario(seed).run().catch((error: Error) => {
    throw new Error(`seed ${seed}: ${error.message}`, { cause: error })
  })
}

class Scenario {
  readonly #random: Random
  readonly #options: Partial<BrokerOptions>
  readonly #files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 4_096,
  })
  readonly #jobs = new Map<string, Job>()
  readonly #running = new Map<Job, Delivery>()
  /** The crash states that have not been checked yet. */
  readonly #cuts: { name: string; files: RecordingFiles; wallMs: number }[] = []
  #broker: ManualBroker
  #consumer: Consumer

  constructor(seed: number) {
    const random = new Random(seed)
    this.#random = random
    this.#options = { ackAfter: random.pick(['write', 'fsync'] as const), maxBytesPerFile: 1_500 }
    this.#files.makeFolder(DATA_PATH)
    this.#broker = this.#start(this.#files)
    this.#consumer = this.#subscribe()
    const topic = this.#broker.topic('t')
    topic.changeSettings({ dedupe_by: 'id', dedupe_for: '1s', track_ids: true })
    const order = random.pick([{}, { order_by: 'key' }, { fair_by: 'key' }])
    topic.changeSettings({ keep_finished: '7d', ...order }, C)
    this.#broker.pass(SYNCED_MS)
  }

  #start(files: RecordingFiles, wallMs?: number): ManualBroker {
    return new ManualBroker(files, this.#options, new ManualClock(wallMs), undefined, pool)
  }

  #subscribe(): Consumer {
    return this.#broker.subscribe('t', 'c', { readyCount: 3, msgTimeoutMs: 900_000, name: 'w' })
  }

  async run(): Promise<void> {
    const random = this.#random
    this.#files.onChange = () => {
      if (!random.chance(CUT_CHANCE)) return
      const [name, fateOf] = random.pick(Object.entries(CUTS))
      const files = this.#files.afterChosenCut(fateOf, () => true)
      this.#cuts.push({ name, files, wallMs: this.#broker.clock.wallMs() })
    }
    for (let step = 0; step < STEPS; step++) {
      const roll = random.between(0, 99)
      if (roll < 45) this.#publish(`job-${step}`)
      else if (roll < 75) this.#respond()
      else if (roll < 98) this.#broker.pass(random.pick([10, 1_100, SYNCED_MS]))
      else await this.#restart()
      this.#broker.run()
      this.#checkRecords()
      for (const { name, files, wallMs } of this.#cuts.splice(0))
        this.#checkCut(name, files, wallMs)
    }
    this.#files.onChange = () => undefined
    this.#checkCut('the end', this.#files.afterKill(), this.#broker.clock.wallMs() + SYNCED_MS)
    this.#checkCountLimit()
    discard(this.#broker)
  }

  /** Adds a job, or replaces or cancels the one that has its id. */
  #publish(name: string): void {
    const random = this.#random
    const id = `id-${random.between(1, IDS)}`
    const earlier = [...this.#jobs.values()].find((job) => job.id === id && !job.ending)
    if (earlier !== undefined && this.#running.has(earlier)) return
    if (earlier !== undefined && random.chance(0.5)) {
      earlier.ending = 'cancelled'
      this.#broker.publish('t', name, 0, { '##id': id, '##cancel': name })
      return
    }
    if (earlier !== undefined) earlier.ending = 'replaced'
    const mayExpire = random.chance(0.2)
    this.#jobs.set(name, { id, name, addedMs: this.#broker.clock.wallMs(), mayExpire, attempts: 0 })
    const headers = {
      '##id': id,
      '##replace': name,
      '##key': random.pick(['a', 'b', 'c']),
      ...(mayExpire && { '##ttl': 500 }),
    }
    this.#broker.publish(
      't',
      name.padEnd(random.between(10, 900)),
      random.pick([0, 0, DELAY_MS]),
      headers,
    )
  }

  #respond(): void {
    const [random, broker] = [this.#random, this.#broker]
    for (const [job, delivery] of this.#running) {
      if (random.chance(0.4)) continue
      this.#running.delete(job)
      if (random.chance(0.2)) {
        this.#consumer.requeue(delivery, random.pick([0, DELAY_MS]))
      } else {
        job.ending = 'completed'
        assert.equal(this.#consumer.finish(delivery), 'done')
        assert.notEqual(this.#consumer.finish(delivery), 'done')
      }
    }
    // Each of these comes before the end of the turn.
    const { own } = broker.topic('t')
    if (random.chance(0.3)) broker.compactor.reclaim(Infinity)
    if (random.chance(0.3)) own.saveNow(own.channels.get(C)!)
    if (random.chance(0.3)) own.deleteUnneeded()
  }

  async #restart(): Promise<void> {
    this.#consumer.setReady(0)
    for (const delivery of this.#running.values()) this.#consumer.requeue(delivery, 0)
    this.#running.clear()
    this.#consumer.leave()
    await this.#broker.close()
    this.#broker = this.#start(this.#files, this.#broker.clock.wallMs())
    for (const job of this.#jobs.values()) if (job.ending === undefined) job.worker = undefined
    this.#consumer = this.#subscribe()
  }

  #checkRecords(): void {
    for (const delivery of this.#consumer.take()) {
      const job = this.#jobs.get(delivery.body.trim())!
      assert.equal(job.ending, undefined, `${job.name} is delivered after its end`)
      job.attempts = delivery.attempts
      job.worker = 'w'
      this.#running.set(job, delivery)
    }
    const records = recordsIn(this.#broker, this.#random.pick([7, 1_000]))
    for (const { name, ending, headers } of records) {
      const job = this.#jobs.get(name)!
      if (job.mayExpire && !this.#running.has(job)) job.ending ??= 'expired'
      assert.deepEqual(
        [name, ending, Number(headers['##finished_attempts']), headers['##finished_by']],
        [name, job.ending, job.attempts, job.worker],
      )
    }
    const ended = [...this.#jobs.values()].filter(({ ending }) => ending !== undefined)
    assert.deepEqual(namesOf(records).toSorted(), namesOf(ended).toSorted())
    const id = `id-${this.#random.between(1, IDS)}`
    const latest = [...this.#jobs.values()].findLast((job) => job.id === id)
    assert.equal(findIn(this.#broker, RECORDS, id)?.name, latest?.ending && latest.name)
  }

  #checkCut(cut: string, files: RecordingFiles, wallMs: number): void {
    const broker = this.#start(files, wallMs)
    const completed = namesOf(recordsIn(broker).filter(({ ending }) => ending === 'completed'))
    for (const name of completed)
      assert.equal(
        this.#jobs.get(name)!.ending,
        'completed',
        `after ${cut}, ${name} looks completed`,
      )
    const consumer = broker.subscribe('t', 'c')
    broker.pass(2 * DELAY_MS)
    const delivered: string[] = []
    for (let some = consumer.finishAll(); some.length > 0; some = consumer.finishAll()) {
      delivered.push(...some.map((body) => body.trim()))
      broker.run()
    }
    const recorded = namesOf(recordsIn(broker))
    for (const { name, addedMs } of this.#jobs.values()) {
      if (addedMs + SYNCED_MS <= wallMs)
        assert.ok(recorded.includes(name), `after ${cut}, ${name} is gone without a record`)
    }
    if (broker.channel('t', 'c').own.order === undefined) {
      assert.deepEqual(
        delivered.filter((name) => completed.includes(name)),
        [],
        `after ${cut}, a job runs despite its record`,
      )
    }
    discard(broker)
  }

  #checkCountLimit(): void {
    const before = recordsIn(this.#broker)
    const count = this.#random.between(1, 10)
    this.#broker.topic('t').changeSettings({ keep_finished: count }, C)
    this.#broker.run()
    assert.deepEqual(recordsIn(this.#broker), before.slice(0, count))
  }
}

function isRecordSegment(file: string): boolean {
  return file.includes('_finished') && file.endsWith('.log')
}

function namesOf(all: readonly { readonly name: string }[]): string[] {
  return all.map(({ name }) => name)
}

function discard(broker: ManualBroker): void {
  for (const { own } of broker.list()) own.exit()
}
