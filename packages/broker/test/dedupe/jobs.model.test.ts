// Adds, replacements, promotions and cancellations race with deliveries, pauses, compaction, kills and power cuts.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { resolvePublishId } from '../../src/peek/publish-id.ts'
import type { Consumer, Delivery } from '../support/consumer.ts'
import { freshFiles } from '../support/manual-broker.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { listAll } from '../support/pages.ts'
import { randomCut } from '../support/random-cut.ts'
import { add, AFTER, cancel, find, promote, replace, REUSE, TRACKED } from './jobs.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 20)
const STEPS = 120
const DAY_MS = 86_400_000

interface Job {
  readonly id: string
  pending?: string | undefined
  /** A message that was replaced while it ran, and still runs. */
  run?: string | undefined
  /** Its earlier messages that a crash has brought back, oldest first. The id passes to them in turn. */
  revived: string[]
  readonly bodies: string[]
  /** When it was last stored; -Infinity after a cancellation, and NaN if that is unknown. */
  storedMs: number
  /** The message that the next update expects. */
  read?: { readonly id: string; readonly body: string | undefined } | undefined
  readonly replacements: { body: string; atMs: number }[]
}

class Model {
  readonly #random: Random
  readonly #options: Partial<BrokerOptions>
  readonly #jobs: Job[] = ['a', 'b', 'c', 'd'].map((id) => ({
    id,
    storedMs: -Infinity,
    revived: [],
    bodies: [],
    replacements: [],
  }))
  /** A crash may bring these back. */
  readonly #finished = new Set<string>()
  readonly #removed = new Set<string>()
  #broker: MemoryBroker
  #consumer: Consumer
  #running: Delivery[] = []
  #count = 0

  constructor(random: Random) {
    this.#random = random
    const keys = random.pick([{}, {}, { order_by: 'json:/key' }, { fair_by: 'json:/key' }])
    const ackAfter = random.pick(['write', 'fsync'] as const)
    this.#options = {
      topics: [{ match: 't', ...TRACKED, ...keys }],
      ackAfter,
      maxBytesPerFile: random.pick([600, 1e6]),
    }
    this.#broker = new MemoryBroker(this.#options, freshFiles())
    this.#consumer = this.#subscribe()
  }

  #subscribe(): Consumer {
    return this.#broker.consume('c', { readyCount: 0, msgTimeoutMs: DAY_MS })
  }

  async step(): Promise<void> {
    const random = this.#random
    const job = random.pick(this.#jobs)
    await random.weighted<() => unknown>([
      [4, () => this.#add(job)],
      [4, () => this.#replace(job, this.#newBody())],
      [3, () => this.#replace(job, this.#newBody(), true)],
      [2, () => this.#update(job)],
      [1, () => this.#promote(job)],
      [2, () => this.#list()],
      [2, () => this.#retry(job)],
      [2, () => this.#cancel(job)],
      [1, () => this.#cancelByHeader(job)],
      [4, () => this.#respond()],
      [2, () => this.#consumer.setReady(random.below(4))],
      [1, () => this.#broker.t.setPaused(random.chance(0.3))],
      [2, () => this.#pass(random.pick([200, 1_500, 15_000]))],
      [1, () => this.#crash(job)],
    ])()
    // Otherwise the next step is in the same turn.
    if (random.chance(0.7)) this.#pass(0)
  }

  #newBody(): string {
    return `{"key":${this.#random.below(2)},"n":${++this.#count}}`
  }

  #delayMs(): number {
    return this.#random.pick([0, 0, 100, 1_000, 600_000])
  }

  #isRunning({ pending }: Job): boolean {
    return this.#running.some(({ body }) => body === pending)
  }

  #supersede(job: Job, body: string | undefined): void {
    const wasFinished = this.#finished.has(job.pending ?? '')
    if (this.#isRunning(job)) job.run = job.pending
    else if (job.pending !== undefined && !wasFinished) this.#removed.add(job.pending)
    job.pending = body ?? job.revived.pop() ?? job.run
    if (body !== undefined) job.bodies.push(body)
    if (body !== undefined) job.storedMs = this.#broker.clock.wallMs()
    else job.storedMs = wasFinished || job.run !== undefined ? Number.NaN : -Infinity
  }

  #add(job: Job): void {
    const body = this.#newBody()
    const ageMs = this.#broker.clock.wallMs() - job.storedMs
    const reuses = this.#random.chance(0.5)
    const isStored = add(this.#broker, job.id, body, this.#delayMs(), reuses ? REUSE : {})
    if (reuses) assert.equal(isStored, job.pending === undefined, `${body} reuses its id`)
    else if (job.pending !== undefined || ageMs < 9_000)
      assert.ok(!isStored, `${body} is stored twice`)
    else if (ageMs > 11_000) assert.ok(isStored, `${body} is discarded`)
    if (isStored) this.#supersede(job, body)
  }

  async #promote(job: Job): Promise<void> {
    this.#pass(0)
    const { pending } = job
    const isDeferred = (): boolean =>
      listAll(this.#broker, { state: 'deferred' }).includes(pending ?? '')
    const wasDeferred = isDeferred()
    const outcome = await promote(this.#broker, job.id)
    this.#pass(0)
    if (outcome === 'withheld') return assert.ok(this.#broker.t.isPaused)
    assert.deepEqual(outcome ?? [], wasDeferred ? ['c'] : [])
    assert.equal(isDeferred(), wasDeferred && job.run !== undefined)
  }

  #replace(job: Job, body: string, hasHeader = false): void {
    const result = replace(this.#broker, job.id, body, this.#delayMs(), hasHeader ? AFTER : {})
    assert.equal(result, job.pending === undefined ? 'added' : 'replaced')
    this.#supersede(job, body)
    job.replacements.push({ body, atMs: job.storedMs })
  }

  /** Replaces a message on the condition that it is the one that an earlier step has read. */
  #update(job: Job): void {
    const { read } = job
    if (read !== undefined) {
      const body = this.#newBody()
      const result = replace(this.#broker, job.id, body, this.#delayMs(), { '##expects': read.id })
      const ifCurrent = this.#isRunning(job) ? 'running' : 'replaced'
      const isCurrent = job.pending !== undefined && job.pending === read.body
      assert.equal(result, isCurrent ? ifCurrent : 'changed')
      if (result === 'replaced') this.#supersede(job, body)
    }
    this.#pass(0)
    const [id] = resolvePublishId(this.#broker.t, job.id)
    job.read = id === undefined ? undefined : { id, body: job.pending }
  }

  #retry({ id, replacements }: Job): void {
    for (const { body, atMs } of replacements) {
      if (this.#broker.clock.wallMs() - atMs < 9_000)
        assert.equal(replace(this.#broker, id, body), 'duplicate')
    }
  }

  async #cancel(job: Job): Promise<void> {
    const isInTime = job.pending !== undefined && !this.#isRunning(job)
    assert.equal(await cancel(this.#broker, job.id), isInTime)
    if (isInTime) this.#supersede(job, undefined)
    this.#pass(0)
  }

  #cancelByHeader(job: Job): void {
    if (this.#isRunning(job)) return
    const body = this.#newBody()
    add(this.#broker, job.id, body, 0, { '##cancel': body })
    this.#removed.add(body)
    this.#supersede(job, undefined)
  }

  #respond(mustFinish = false): void {
    const delivery = this.#running.shift()
    if (delivery === undefined) return
    const replaced = this.#jobs.find(({ run }) => run === delivery.body)
    if (replaced !== undefined) replaced.run = undefined
    if (!mustFinish && this.#random.chance(0.3)) {
      this.#consumer.requeue(delivery, this.#delayMs())
      if (replaced === undefined) return
      if (!this.#finished.has(delivery.body)) this.#removed.add(delivery.body)
      if (replaced.pending === delivery.body) replaced.pending = undefined
      this.#pass(0)
      return
    }
    assert.equal(this.#consumer.finish(delivery), 'done')
    this.#finished.add(delivery.body)
    for (const job of this.#jobs) {
      job.revived = job.revived.filter((body) => body !== delivery.body)
      if (job.pending === delivery.body) job.pending = job.revived.pop() ?? job.run
    }
  }

  #pass(ms: number): void {
    this.#broker.advance(0)
    this.#broker.pass(ms)
    for (const delivery of this.#consumer.take()) {
      assert.ok(
        !this.#removed.has(delivery.body),
        `${delivery.body} is delivered after its removal`,
      )
      const job = this.#jobs.find(
        ({ pending, bodies }) => pending === delivery.body && pending === bodies.at(-1),
      )
      assert.equal(job?.run, undefined, `${delivery.body} runs beside the job that it replaces`)
      this.#running.push(delivery)
    }
    for (const { id, pending } of this.#jobs) assert.equal(find(this.#broker, id), pending)
  }

  #list(): void {
    this.#pass(0)
    const listed = listAll(this.#broker, { limit: 1 + this.#random.below(3) })
    const expected = new Set(
      this.#jobs.flatMap(({ pending, run }) => [pending ?? [], run ?? []].flat()),
    )
    const isNew = (body: string): boolean => !this.#finished.has(body)
    assert.deepEqual(listed.filter(isNew).toSorted(), [...expected].filter(isNew).toSorted())
  }

  /** Interrupts a replacement, which must then have happened whole or not at all. */
  #crash(job: Job): void {
    const random = this.#random
    this.#pass(0)
    const body = this.#newBody()
    const { files, clock, turn, t, c } = this.#broker
    replace(this.#broker, job.id, body, this.#delayMs(), random.chance(0.5) ? AFTER : {})
    if (random.chance(0.7)) turn.run()
    if (random.chance(0.5)) t.own.saver.saveChannel(c.own, true)
    const left =
      this.#options.ackAfter === 'fsync'
        ? files.afterPowerCut(randomCut(random))
        : files.afterKill()
    this.#broker = new MemoryBroker(this.#options, left, new ManualClock(clock.wallMs()))
    this.#consumer = this.#subscribe()
    this.#running = []
    // The first turn dead-letters the replaced runs that the crash has ended.
    this.#broker.run()
    for (const one of this.#jobs) {
      // If its replacement was cancelled long ago, nothing records that it was replaced.
      if (
        one.run !== undefined &&
        one.pending === one.run &&
        find(this.#broker, one.id) !== one.run
      )
        one.pending = undefined
      if (one.run !== undefined && one.pending !== one.run && !this.#finished.has(one.run))
        this.#removed.add(one.run)
      one.run = undefined
      one.read = undefined
    }
    const isStored = find(this.#broker, job.id) === body
    if (isStored) this.#supersede(job, body)
    const listed = listAll(this.#broker, {})
    for (const one of this.#jobs) {
      const found = find(this.#broker, one.id)
      const wereFinished = [found, one.pending].every(
        (each) => each === undefined || this.#finished.has(each),
      )
      if (wereFinished) one.pending = found
      else assert.equal(found, one.pending)
      one.revived = one.bodies.filter(
        (each) => each !== found && this.#finished.has(each) && listed.includes(each),
      )
    }
    if (isStored) assert.equal(replace(this.#broker, job.id, body), 'duplicate')
    else this.#replace(job, body)
  }

  drain(): void {
    this.#broker.t.setPaused(false)
    this.#consumer.setReady(100)
    this.#broker.advance(0)
    this.#broker.advance(601_000)
    for (this.#pass(0); this.#running.length > 0; this.#pass(1)) this.#respond(true)
    assert.deepEqual(
      this.#jobs.flatMap(({ pending }) => pending ?? []),
      [],
      'lost',
    )
    assert.equal(this.#broker.c.own.pendingCount, 0)
  }
}

test('an id has one pending message, which is delivered unless it is replaced or cancelled', async () => {
  for (let run = 0; run < RUNS; run++) {
    const model = new Model(new Random(SEED * 1_000_003 + run))
    try {
      for (let step = 0; step < STEPS; step++) await model.step()
      model.drain()
    } catch (cause) {
      throw new Error(`run ${run}`, { cause })
    }
  }
})
